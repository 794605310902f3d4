#include "tools/nbd/handshake.h"

namespace cairn::nbd {

namespace {
constexpr uint32_t kMaxOptionBytes = 64 * kKiB;
constexpr uint32_t kMinimumBlock = 1, kPreferredBlock = 4096;
}  // namespace

Handshake Handshake::beforeTls() {
  Handshake handshake(Export{});
  handshake.tls_ = Tls::kRequired;
  return handshake;
}

Handshake Handshake::insideTls(Export what, bool noZeroes) {
  Handshake handshake(std::move(what));
  handshake.tls_ = Tls::kStarted;
  handshake.noZeroes_ = noZeroes;
  handshake.step_ = Step::kHeader;
  handshake.wants_ = 16;
  return handshake;
}

std::string Handshake::greeting() {
  std::string out;
  append(out, kServerMagic);
  append(out, kOptionMagic);
  append(out, static_cast<uint16_t>(kFixedNewstyle | kNoZeroes));
  return out;
}

std::string Handshake::take(Bytes bytes) {
  Reader in(bytes);
  switch (step_) {
    case Step::kFlags: {
      const auto flags = in.take<uint32_t>();
      if ((flags & ~uint32_t{kFixedNewstyle | kNoZeroes}) != 0 ||
          (tls_ == Tls::kRequired && (flags & kFixedNewstyle) == 0)) {
        state_ = State::kEnded;
        return {};
      }
      noZeroes_ = (flags & kNoZeroes) != 0;
      break;
    }
    case Step::kHeader: {
      const auto magic = in.take<uint64_t>();
      option_ = in.take<uint32_t>();
      const auto length = in.take<uint32_t>();
      if (magic != kOptionMagic || length > kMaxOptionBytes) {
        state_ = State::kEnded;
        return {};
      }
      if (length == 0) return answer({});
      step_ = Step::kData;
      wants_ = length;
      return {};
    }
    case Step::kData:
      step_ = Step::kHeader;
      wants_ = 16;
      return answer(bytes);
  }
  step_ = Step::kHeader;
  wants_ = 16;
  return {};
}

std::string Handshake::reply(OptionReply type, std::string_view data) const {
  std::string out;
  append(out, kOptionReplyMagic);
  append(out, option_);
  append(out, type);
  append(out, static_cast<uint32_t>(data.size()));
  return out.append(data);
}

std::string Handshake::answerBeforeTls(Bytes data) {
  switch (static_cast<Option>(option_)) {
    case Option::kStartTls:
      if (!data.empty()) return reply(OptionReply::kInvalid, "this option has no data");
      state_ = State::kStartingTls;
      return reply(OptionReply::kAck);
    case Option::kAbort:
      state_ = State::kEnded;
      return reply(OptionReply::kAck);
    case Option::kExportName:  // has no error reply
      state_ = State::kEnded;
      return {};
    default:
      return reply(OptionReply::kTlsRequired, "this server requires TLS");
  }
}

std::string Handshake::answer(Bytes data) {
  if (tls_ == Tls::kRequired) return answerBeforeTls(data);
  switch (static_cast<Option>(option_)) {
    case Option::kStartTls:
      if (tls_ == Tls::kNone) break;
      return reply(OptionReply::kInvalid, "TLS has been started already");
    case Option::kExportName:
      return exportName(data);
    case Option::kAbort:
      state_ = State::kEnded;
      return reply(OptionReply::kAck);
    case Option::kList: {
      if (!data.empty()) return reply(OptionReply::kInvalid, "this option has no data");
      std::string name;
      append(name, static_cast<uint32_t>(export_.name.size()));
      return reply(OptionReply::kServer, name + export_.name) + reply(OptionReply::kAck);
    }
    case Option::kInfo:
    case Option::kGo:
      return infoOrGo(data);
    case Option::kStructuredReply:
      if (!data.empty()) return reply(OptionReply::kInvalid, "this option has no data");
      structured_ = true;
      return reply(OptionReply::kAck);
    case Option::kListMetaContext:
    case Option::kSetMetaContext:
      return metaContext(data);
  }
  return reply(OptionReply::kUnsupported);
}

uint16_t Handshake::exportFlags() const {
  uint16_t flags = kHasFlags | kSendFlush | kSendFua | kCanMultiConn;
  if (structured_) flags |= kSendDf;
  return flags | (export_.readOnly ? kReadOnly : kSendTrim | kSendWriteZeroes | kSendFastZero);
}

// The oldest way to select an export. The protocol has no error reply for it.
std::string Handshake::exportName(Bytes data) {
  if (!offers({reinterpret_cast<const char*>(data.data()), data.size()})) {
    state_ = State::kEnded;
    return {};
  }
  state_ = State::kServing;
  std::string out;
  append(out, export_.size);
  append(out, exportFlags());
  if (!noZeroes_) out.append(124, '\0');
  return out;
}

std::string Handshake::infoOrGo(Bytes data) {
  Reader in(data);
  const std::string name = in.text(in.take<uint32_t>());
  const auto count = in.take<uint16_t>();
  bool blockSize = false, nameToo = false;
  for (uint16_t i = 0; i < count && in.ok; ++i) {
    const auto what = static_cast<Info>(in.take<uint16_t>());
    blockSize = blockSize || what == Info::kBlockSize;
    nameToo = nameToo || what == Info::kName;
  }
  if (!in.complete()) return reply(OptionReply::kInvalid, "the request is cut off or too long");
  if (!offers(name))
    return reply(OptionReply::kUnknown, "there is no such export; this one is " + export_.name);
  std::string out, info;
  append(info, Info::kExport);
  append(info, export_.size);
  append(info, exportFlags());
  out += reply(OptionReply::kInfo, info);
  if (nameToo) {
    info.clear();
    append(info, Info::kName);
    out += reply(OptionReply::kInfo, info + export_.name);
  }
  if (blockSize) {
    info.clear();
    append(info, Info::kBlockSize);
    append(info, kMinimumBlock);
    append(info, kPreferredBlock);
    append(info, kMaxPayload);
    out += reply(OptionReply::kInfo, info);
  }
  if (static_cast<Option>(option_) == Option::kGo) state_ = State::kServing;
  return out + reply(OptionReply::kAck);
}

std::string Handshake::metaContext(Bytes data) {
  const bool list = static_cast<Option>(option_) == Option::kListMetaContext;
  if (!list) allocation_ = false;
  if (!structured_)
    return reply(OptionReply::kInvalid, "structured replies have to be asked for first");
  Reader in(data);
  const std::string name = in.text(in.take<uint32_t>());
  const auto count = in.take<uint32_t>();
  bool wanted = list && count == 0;
  for (uint32_t i = 0; i < count && in.ok; ++i) {
    const std::string query = in.text(in.take<uint32_t>());
    wanted = wanted || query == kAllocation || (list && query == "base:");
  }
  if (!in.complete()) return reply(OptionReply::kInvalid, "the request is cut off or too long");
  if (!offers(name))
    return reply(OptionReply::kUnknown, "there is no such export; this one is " + export_.name);
  if (!wanted) return reply(OptionReply::kAck);
  if (!list) allocation_ = true;
  std::string context;
  append(context, list ? uint32_t{0} : kAllocationId);
  return reply(OptionReply::kMetaContext, context.append(kAllocation)) + reply(OptionReply::kAck);
}

}  // namespace cairn::nbd
