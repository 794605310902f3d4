// One request of a user who has signed in, and the operations that answer it. One reactor thread.
#pragma once

#include "tools/gateway/dav/claims.h"
#include "tools/gateway/dav/locks.h"
#include "tools/gateway/dav/xml.h"
#include "tools/gateway/share/exchange.h"

namespace cairn::dav {

using gateway::HttpFields;
using share::Attr, share::File, share::kMostLookups, share::Reply, share::Resource, share::Tree;

inline constexpr const char* kXmlType = "application/xml; charset=utf-8";
inline constexpr const char* kPropertiesXattr = "user.dav.properties";

Reply xmlReply(int status, std::string body);
std::string statusXml(int status);
std::string descriptionXml(const Fault& fault);

enum class Depth : uint8_t { kZero, kOne, kInfinity };

struct Call : share::Exchange {
  Locks& locks;
  Claims& claims;
  std::string path;
  IfHeader conditions;
  std::string body = {};  // empty for PUT, which reads the body itself

  [[nodiscard]] std::string_view header(std::string_view name) const {
    return http.head().field(name);
  }
  [[nodiscard]] Outcome<Depth> depth() const;
  // True if the request applies only to a certain version of its target.
  [[nodiscard]] bool conditional() const;

  // Looks `path` up, and tests the request's conditions. For GET and HEAD, it tests only WebDAV's
  // header `If`. Errors: 412; those of Tree::find().
  Task<Outcome<Resource>> target();
  // Like the checks of Tree, but these also fail with 423 if a lock is in the way.
  Task<Outcome<void>> mayWrite(const Resource& resource);
  Task<Outcome<void>> mayRemove(const Resource& resource);
};

std::string typeOf(const Resource& resource);  // its content type
std::string etagOf(const Attr& attr);          // without quotes
// Stores the value of kPropertiesXattr. An empty value removes the attribute.
Task<Outcome<void>> storeProperties(Tree& tree, InodeId ino, std::string value);
// Errors: 400 if `seconds` is empty or out of range.
Outcome<client::AttrChange> mtimeChange(const Tree& tree, std::optional<int64_t> seconds);

// The service sends an operation's reply after the operation has released its claim.
Task<Outcome<Reply>> get(Call& call);  // also HEAD
Task<Outcome<Reply>> put(Call& call);
Task<Outcome<Reply>> makeCollection(Call& call);
Task<Outcome<Reply>> deleteResource(Call& call);
Task<Outcome<Reply>> copyResource(Call& call);
Task<Outcome<Reply>> moveResource(Call& call);
Task<Outcome<Reply>> findProperties(Call& call);
Task<Outcome<Reply>> patchProperties(Call& call);
Task<Outcome<Reply>> lockResource(Call& call);
Task<Outcome<Reply>> unlockResource(Call& call);

}  // namespace cairn::dav
