// Decides when a receiver takes a checkpoint: a durable state from which a stream can be resumed.
#pragma once

#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::transfer {

// Makes all steps before the point durable, and then stores the point's token.
using TakeCheckpoint = std::function<Task<Result<void>>(const ResumePoint&)>;

// The rules for the checkpoint at the end of a complete stream.
struct FinalCheckpoint {
  // The transfer time that the caller accepts to repeat after a crash. A stream that completes
  // within that time after a checkpoint gets no final checkpoint.
  Duration expendable = 0s;
  // If false, a lack of space for it is no error. The caller must then notice lost steps by itself.
  bool needsRoom = true;
};

// Like input.drain(), but calls `take` from time to time, and when the input ends or breaks. A
// short stream gets no checkpoint.
Task<Result<void>> drainWithCheckpoints(Site& site, StreamInput& input, StepSink sink,
                                        TakeCheckpoint take, FinalCheckpoint last);

// Call before the first step. `token` is that of the last checkpoint of `path`, or empty.
// Errors: kStale if the stream resumes at another point.
Result<void> admitStream(const StreamInput& input, const std::string& token,
                         const std::string& path);

}  // namespace cairn::tools::transfer
