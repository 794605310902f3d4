// The LevelDB records of one recovery point, divided into parts. One thread at a time.
#pragma once

#include "osd/bucket/segment_records.h"
#include "osd/store/layout.h"

namespace cairn::osd {

class PointRecords {
 public:
  // `chunks` and `segments` are LevelDB snapshots. The record of a segment's object comes from
  // `uploaded` if the segment is listed there, and otherwise from `segments`. All other records
  // come from `chunks`. `partBytes` is the average size of a part.
  PointRecords(std::unique_ptr<KvIterator> chunks, std::unique_ptr<KvIterator> segments,
               const std::map<SegmentId, SegmentObject>& uploaded, size_t partBytes);

  // Returns an empty string after the last part. Blocks on the local disk. Errors: kCorrupt, kIo.
  Result<std::string> nextPart();

 private:
  void add(std::string_view key, std::string_view value);

  const std::unique_ptr<KvIterator> chunks_, segments_;
  std::map<std::string, std::string, std::less<>> uploaded_;  // an empty value: no object
  const size_t partBytes_;
  Encoder part_;
  bool full_ = false;
};

}  // namespace cairn::osd
