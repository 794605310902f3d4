#include "tools/gateway/hdfs/exceptions.h"

namespace cairn::hdfs {

bool Exception::describes(const Fault& fault) const {
  const Exception other = exceptionOf(fault);
  return other.status == status && std::string_view(other.javaClass) == javaClass;
}

Exception exceptionOf(const Fault& fault) {
  static constexpr std::pair<Errc, Exception> kByCode[] = {
      {Errc::kExists, kAlreadyExists},
      {Errc::kNotEmpty, kHasEntries},
      {Errc::kNotDirectory, kParentIsFile},
      {Errc::kNoAttribute, kRefused},
      {Errc::kQuota, {403, "org.apache.hadoop.hdfs.protocol.DSQuotaExceededException"}}};
  static constexpr Exception kByStatus[] = {kIllegalArgument,
                                            {401, "java.lang.SecurityException"},
                                            kAccessDenied,
                                            kFileNotFound,
                                            {500, kRefused.javaClass},
                                            {503, "org.apache.hadoop.ipc.RetriableException"}};
  if (!fault.condition.empty()) return {fault.status, fault.condition.c_str()};
  for (const auto& [code, exception] : kByCode)
    if (code == fault.code) return exception;
  for (const Exception& exception : kByStatus)
    if (exception.status == fault.status) return exception;
  return kRefused;
}

}  // namespace cairn::hdfs
