// Passes a text through a FormInput, in pieces of a given size. The form's boundary is "B".
#pragma once

#include "test/unit/common/wire/byte_stream.h"
#include "tools/gateway/form_input.h"

namespace cairn::test {

struct WholeForm {
  gateway::FormHead head;
  std::string file = {};
};

inline Task<Result<size_t>> takePiece(std::string_view& rest, size_t most, MutBytes into) {
  const size_t count = rest.copy(reinterpret_cast<char*>(into.data()), std::min(most, into.size()));
  rest.remove_prefix(count);
  co_return count;
}

inline Result<WholeForm> readForm(std::string_view body, size_t pieceBytes) {
  gateway::FormInput input([&](MutBytes into) { return takePiece(body, pieceBytes, into); });
  auto head = runNow(input.begin("multipart/form-data; boundary=\"B\""));
  TRY(head);
  for (WholeForm form{*head};;) {
    uint8_t piece[16];
    auto got = runNow(input.read(piece));
    TRY(got);
    if (*got == 0) return form;
    form.file.append(piece, piece + *got);
  }
}

}  // namespace cairn::test
