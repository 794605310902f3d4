#include "tools/nbd/nvme/controller.h"

#include <utility>

namespace cairn::nbd::nvme {

namespace {
// The longest queue; queues are contiguous; ready within 7.5 s; the NVM command set.
constexpr uint64_t kCapabilities = (kMaxQueueEntries - 1) | 1 << 16 | 15 << 24 | uint64_t{1} << 37;
constexpr uint32_t kEnable = 1, kShutDown = 3 << 14;              // bits of CC
constexpr uint32_t kReady = 1, kFatal = 2, kIsShutDown = 2 << 2;  // bits of CSTS
constexpr uint32_t kIdentifyBytes = 4096;
}  // namespace

Answer withData(BufferPool& buffers, const Command& command, std::string_view page,
                uint64_t length) {
  if (length == 0 || length != command.dataBytes) return {Status::kInvalidDataLength};
  Buffer data = buffers.zeroed(length);
  page.copy(reinterpret_cast<char*>(data.data()), length);
  return {.data = {std::move(data)}};
}

Controller::Controller(Env& env, const Namespace& disk, Origin origin)
    : env_(env),
      disk_(disk),
      origin_(std::move(origin)),
      lastHeard_(env.reactor.now()),
      toldSizeBytes_(disk.sizeBytes) {}

// Twice the time, so that a busy host or daemon does not end the connection.
bool Controller::silent() const {
  return origin_.keepAliveMs != 0 && env_.reactor.now() - lastHeard_ > origin_.keepAliveMs * 2ms;
}

std::optional<Answer> Controller::answer(const Command& command) {
  if (command.isFabrics()) {
    if (command.fabricsType() == nvme_fabrics_type_property_get) return getProperty(command);
    if (command.fabricsType() == nvme_fabrics_type_property_set) return setProperty(command);
    return Answer{Status::kInvalidOpcode};
  }
  if (!enabled_) return Answer{Status::kOutOfSequence};
  switch (command.opcode) {
    case nvme_admin_identify:
      return identify(command);
    case nvme_admin_get_log_page:
      return getLog(command);
    case nvme_admin_get_features:
    case nvme_admin_set_features:
      return feature(command);
    case nvme_admin_keep_alive:
      return Answer{};
    case nvme_admin_abort_cmd:
      return Answer{.result = 1};  // not aborted
    case nvme_admin_async_event:
      if (eventRequest_) return Answer{Status::kTooManyEventRequests};
      eventRequest_ = command.id;
      return std::nullopt;
    default:
      return Answer{Status::kInvalidOpcode};
  }
}

std::optional<Controller::Notice> Controller::nextEvent() {
  if (!eventRequest_ || (wantedEvents_ & NVME_CTRL_OAES_NA) == 0 ||
      toldSizeBytes_ == disk_.sizeBytes)
    return std::nullopt;
  toldSizeBytes_ = disk_.sizeBytes;
  resized_ = true;
  const uint32_t event =
      uint32_t{NVME_AER_NOTICE} | NVME_AER_NOTICE_NS_CHANGED << 8 | NVME_LOG_LID_CHANGED_NS << 16;
  return Notice{*std::exchange(eventRequest_, std::nullopt), {.result = event}};
}

Answer Controller::getProperty(const Command& command) const {
  switch (command.dw11) {
    case NVME_REG_CAP:
      return {.result = kCapabilities};
    case NVME_REG_VS:
      return {.result = kVersion};
    case NVME_REG_CC:
      return {.result = configuration_};
    case NVME_REG_CSTS:
      // A host that enables a stopped controller must make a new one.
      if (!enabled_ && (configuration_ & kEnable) != 0) return {.result = kFatal};
      // Acknowledged writes are durable, so a shutdown takes no time.
      return {.result =
                  (enabled_ ? kReady : 0) | ((configuration_ & kShutDown) != 0 ? kIsShutDown : 0)};
    default:
      return {Status::kInvalidField};
  }
}

Answer Controller::setProperty(const Command& command) {
  if (command.dw11 != NVME_REG_CC) return {Status::kInvalidField};
  configuration_ = command.dw12;
  const bool enable = (configuration_ & kEnable) != 0;
  if ((enabled_ && !enable) || (configuration_ & kShutDown) != 0) stop();
  enabled_ = enable && (enabled_ || !stopped_);
  return {};
}

Answer Controller::identify(const Command& command) const {
  const auto page = [&](std::string_view bytes) {
    return withData(env_.buffers, command, bytes, kIdentifyBytes);
  };
  const uint8_t what = command.dw10 & 0xff;
  if (what == NVME_IDENTIFY_CNS_CTRL)
    return page(controllerPage(disk_, origin_.id, origin_.discovery));
  if (origin_.discovery) return {Status::kInvalidField};
  switch (what) {
    case NVME_IDENTIFY_CNS_NS:
    case NVME_IDENTIFY_CNS_NS_DESC_LIST:
      if (command.nsid != kNamespace) return {Status::kInvalidNamespace};
      return page(what == NVME_IDENTIFY_CNS_NS ? namespacePage(disk_) : namespaceNamesPage(disk_));
    case NVME_IDENTIFY_CNS_NS_ACTIVE_LIST:
      return page(command.nsid < kNamespace ? bytesOf(kNamespace) : "");
    case NVME_IDENTIFY_CNS_CSI_CTRL:
      if (command.dw11 >> 24 != NVME_CSI_NVM) return {Status::kInvalidField};
      return page(limitsPage());
    default:
      return {Status::kInvalidField};
  }
}

Answer Controller::getLog(const Command& command) {
  const uint8_t which = command.dw10 & 0xff;
  if (origin_.discovery != (which == NVME_LOG_LID_DISCOVER)) return {Status::kInvalidLogPage};
  std::string log;
  switch (which) {
    case NVME_LOG_LID_DISCOVER:
      log = discoveryLog(disk_, origin_.reached, origin_.tls);
      break;
    case NVME_LOG_LID_ERROR:  // a status never refers to this log, so it is empty
      break;
    case NVME_LOG_LID_SMART:
      log = healthLog(disk_);
      break;
    case NVME_LOG_LID_FW_SLOT:
      log = firmwareLog();
      break;
    case NVME_LOG_LID_CHANGED_NS:
      if (std::exchange(resized_, false)) log = bytesOf(kNamespace);
      break;
    default:
      return {Status::kInvalidLogPage};
  }
  const uint64_t words = uint64_t{command.dw11 << 16 | command.dw10 >> 16} + 1;
  const uint64_t offset = uint64_t{command.dw13} << 32 | command.dw12;
  if (offset > log.size()) return {Status::kInvalidField};
  return withData(env_.buffers, command, std::string_view(log).substr(offset), 4 * words);
}

Answer Controller::feature(const Command& command) {
  const bool set = command.opcode == nvme_admin_set_features;
  if (set && command.dw10 >> 31 != 0) return {Status::kNotSaveable};
  const auto stored = [&](uint32_t& value) {
    if (set) value = command.dw11;
    return Answer{.result = set ? 0 : value};
  };
  switch (command.dw10 & 0xff) {
    case NVME_FEAT_FID_NUM_QUEUES:
      return {.result = (kMaxIoQueues - 1) * 0x10001};
    case NVME_FEAT_FID_ASYNC_EVENT:
      return stored(wantedEvents_);
    case NVME_FEAT_FID_KATO:
      return stored(origin_.keepAliveMs);
    default:
      return {Status::kInvalidField};
  }
}

}  // namespace cairn::nbd::nvme
