// The settings of cairn-gateway. See table_parts.h.
#include "common/config/table_parts.h"

namespace cairn {
namespace {

using namespace table_parts;

constexpr Setting kGateway[] = {
    {"gateway.mds", "Addresses of the metadata servers.", Unit::kEndpoints, ""},
    {"gateway.listen",
     "Address and port where HTTP is served. The address must be local to this machine.",
     Unit::kEndpoint, "127.0.0.1:7710"},
    {"gateway.views",
     "The views that are served, as NAME=PATH[,NAME=PATH...]: the name in the URL, and the path "
     "from the root of the filesystem.",
     Unit::kText, ""},
    {"gateway.redis_views",
     "The key-value views that Redis clients get as databases 0, 1 and so on, as PATH[,PATH...] "
     "from the root of the filesystem. Unset: the Redis protocol is not served.",
     Unit::kText, ""},
    {"gateway.redis_listen",
     "Address and port for Redis clients. The address must be local to this machine.",
     Unit::kEndpoint, "127.0.0.1:6379"},
    {"gateway.token",
     "File with the token that every request for a view has to carry. The gateway creates it at "
     "its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.s3_root",
     "The directory whose subdirectories S3 clients get as buckets, as a path from the root of the "
     "filesystem. Unset: S3 is not served.",
     Unit::kText, ""},
    {"gateway.s3_listen",
     "Address and port for S3 clients. An address that other machines can reach needs "
     "gateway.s3_certificate.",
     Unit::kEndpoint, "127.0.0.1:7712"},
    {"gateway.s3_domain",
     "The gateway's host name, such as s3.example.org. Clients may then also name a bucket as "
     "BUCKET.s3.example.org. Unset: the bucket is always in the path.",
     Unit::kText, ""},
    {"gateway.s3_keys",
     "File with the access keys and roles of S3 clients: see cairn-s3-access(7). The gateway "
     "creates it "
     "with one key at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.s3_certificate",
     "PEM file with the gateway's TLS certificate, followed by those of its issuers. Unset: S3 is "
     "served without TLS.",
     Unit::kPath, ""},
    {"gateway.s3_private_key", "PEM file with the private key of gateway.s3_certificate.",
     Unit::kPath, ""},
    {"gateway.s3_storage_classes",
     "The pools of S3's storage classes, as CLASS=POOL[,CLASS=POOL...], the coldest last: see "
     "cairn-s3(7). Unset: the only class is STANDARD.",
     Unit::kText, ""},
    {"gateway.s3_assume_encrypted",
     "Declares that the servers encrypt at rest, where the gateway cannot check that: see "
     "cairn-s3(7). If this is wrong, S3 clients are told that plain data is encrypted.",
     Unit::kBool, "false"},
    {"gateway.s3_share_parts",
     "Stores the parts of new multipart uploads so that completion need not copy them. Turn it off "
     "while gateways without this setting serve the same clients: see cairn-s3(7).",
     Unit::kBool, "true"},
    {"gateway.s3_lifecycle_interval",
     "The pause between two passes over the lifecycle rules of all buckets. 0: this gateway "
     "applies no rules.",
     Unit::kDuration, "6h", 0, 168 * kHour},
    {"gateway.website_listen",
     "Address and port for the visitors of the buckets' websites: see cairn-s3-website(7). Unset: "
     "websites are not served.",
     Unit::kEndpoint, ""},
    {"gateway.website_domain",
     "A domain such as sites.example.org. The host BUCKET.sites.example.org then shows the website "
     "of that bucket. Any other host needs a bucket with the whole name of the host.",
     Unit::kText, ""},
    {"gateway.website_certificate",
     "PEM file with the TLS certificate for all websites, followed by those of its issuers. Unset: "
     "websites are served without TLS.",
     Unit::kPath, ""},
    {"gateway.website_private_key", "PEM file with the private key of gateway.website_certificate.",
     Unit::kPath, ""},
    {"gateway.dav_root",
     "The directory that WebDAV clients get, as a path from the root of the filesystem. Unset: "
     "WebDAV is not served.",
     Unit::kText, ""},
    {"gateway.dav_listen",
     "Address and port for WebDAV clients. An address that other machines can reach needs "
     "gateway.dav_certificate.",
     Unit::kEndpoint, "127.0.0.1:7713"},
    {"gateway.dav_users",
     "File with the names and passwords of WebDAV users: see cairn-webdav(7). The gateway creates "
     "it with one user at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.dav_certificate",
     "PEM file with the gateway's TLS certificate, followed by those of its issuers. Unset: WebDAV "
     "is served without TLS.",
     Unit::kPath, ""},
    {"gateway.dav_private_key", "PEM file with the private key of gateway.dav_certificate.",
     Unit::kPath, ""},
    {"gateway.hdfs_root",
     "The directory that Hadoop's clients get, as a path from the root of the filesystem. Unset: "
     "WebHDFS is not served.",
     Unit::kText, ""},
    {"gateway.hdfs_listen",
     "Address and port for WebHDFS clients. An address that other machines can reach needs "
     "gateway.hdfs_certificate.",
     Unit::kEndpoint, "127.0.0.1:7715"},
    {"gateway.hdfs_users",
     "File with the names and passwords of WebHDFS users: see cairn-hadoop(7). The gateway creates "
     "it with one user at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.hdfs_trust_names",
     "Whether a WebHDFS client may act as any user of gateway.hdfs_users without a password. Users "
     "with the uid 0 or the group 0 always need theirs.",
     Unit::kBool, "false"},
    {"gateway.hdfs_token_lifetime",
     "How long a new WebHDFS token is valid. 0: for ever, or a year if it is fetched with "
     "Kerberos.",
     Unit::kDuration, "168h", 0, 8760 * kHour},
    {"gateway.hdfs_certificate",
     "PEM file with the gateway's TLS certificate, followed by those of its issuers. Unset: "
     "WebHDFS is served without TLS.",
     Unit::kPath, ""},
    {"gateway.hdfs_private_key", "PEM file with the private key of gateway.hdfs_certificate.",
     Unit::kPath, ""},
    {"gateway.sftp_root",
     "The directory that SFTP clients get, as a path from the root of the filesystem. Unset: SFTP "
     "is not served.",
     Unit::kText, ""},
    {"gateway.sftp_listen", "Address and port for SFTP clients.", Unit::kEndpoint,
     "127.0.0.1:7716"},
    {"gateway.sftp_users",
     "File with the names, passwords and public keys of SFTP users: see cairn-sftp(7). The gateway "
     "creates it with one user at its first start, readable only by the gateway's user.",
     Unit::kPath, ""},
    {"gateway.sftp_host_key",
     "File with the private SSH key that identifies the gateway. Make it with ssh-keygen(1), "
     "without a passphrase, and give all gateways the same file.",
     Unit::kPath, ""},
    {"gateway.sftp_sign_in_time", "How long an SFTP client may take to sign in.", Unit::kDuration,
     "60s", kSecond, kHour},
    {"gateway.sftp_buffer_bytes",
     "Memory for the buffers of all SFTP sessions. Beyond it, the gateway closes connections.",
     Unit::kBytes, "4GiB", 16 * kMi, 1 * kTi},
    {"gateway.ldap_servers",
     "URLs of the LDAP servers that know further users, with commas between them: see "
     "cairn-ldap(7).",
     Unit::kText, ""},
    {"gateway.ldap_ca",
     "PEM file with the authorities of the LDAP servers' certificates. Unset: no TLS, and only "
     "servers on this machine.",
     Unit::kPath, ""},
    {"gateway.ldap_bind_dn", "The account that searches LDAP. Unset: anonymous.", Unit::kText, ""},
    {"gateway.ldap_bind_password_file", "File with the password of gateway.ldap_bind_dn.",
     Unit::kPath, ""},
    {"gateway.ldap_user_base", "The DN below which users are searched.", Unit::kText, ""},
    {"gateway.ldap_user_filter", "LDAP filter that a user must fit.", Unit::kText,
     "(objectClass=*)"},
    {"gateway.ldap_name_attribute", "The attribute with a user's name.", Unit::kText, "uid"},
    {"gateway.ldap_key_attribute", "The attribute with SSH keys.", Unit::kText, "sshPublicKey"},
    {"gateway.ldap_group_base", "The DN below which groups are searched.", Unit::kText, ""},
    {"gateway.ldap_group_filter",
     "LDAP filter for the groups of the user with the name %u, the DN %d and the gidNumber %g.",
     Unit::kText,
     "(|(memberUid=%u)(member=%d)(uniqueMember=%d)(&(objectClass=posixGroup)(gidNumber=%g)))"},
    {"gateway.ldap_min_id", "The lowest uidNumber or gidNumber that is accepted from LDAP.",
     Unit::kCount, "1000", 1, UINT32_MAX - 1},
    {"gateway.ldap_timeout", "How long an LDAP server may take to connect, and then to answer.",
     Unit::kDuration, "5s", kSecond / 10, 60 * kSecond},
    {"gateway.ldap_cache_time", "How long an answer of an LDAP server is used.", Unit::kDuration,
     "60s", kSecond / 10, kHour},
    {"gateway.kerberos_keytab",
     "Keytab with the keys of HTTP/HOST, for clients of WebDAV and WebHDFS that sign in with "
     "Kerberos: see cairn-kerberos(7).",
     Unit::kPath, ""},
    {"gateway.access_log",
     "File that gets a line of JSON for each request to S3, websites, WebDAV, WebHDFS and SFTP: "
     "see cairn-gateway(8). Unset: requests are not logged.",
     Unit::kPath, ""},
    {"gateway.usage_names",
     "How many accounts, and how many buckets, get usage metrics of their own. The others are "
     "counted together.",
     Unit::kCount, "500", 0, 10000},
    {"gateway.metadata_cache", "Memory for names and attributes, as client.metadata_cache.",
     Unit::kBytes, "128MiB", 0, 64 * kGi},
    {"gateway.cache_bytes",
     "Memory for file data that was read or is read ahead. If only views are served, the default "
     "is 32MiB.",
     Unit::kBytes, "256MiB", 16 * kMi, 1 * kTi},
    {"gateway.write_buffer_bytes",
     "Memory for data that is not stored yet. Uploads wait once it is full. If only views are "
     "served, the default is 32MiB.",
     Unit::kBytes, "128MiB", 4 * kMi, 64 * kGi},
    {"gateway.disk_cache",
     "Directory on a local disk in which the gateway keeps file data that it has read: see "
     "cairn-gateway(8). Each gateway needs its own. Unset: no disk cache.",
     Unit::kPath, ""},
    {"gateway.disk_cache_bytes", "Size of the disk cache, as client.disk_cache_bytes.",
     Unit::kBytes, "10GiB", 64 * kMi, 8 * kTi},
    {"gateway.disk_cache_key",
     "File with the disk key that encrypts the disk cache, as client.disk_cache_key. Unset: no "
     "encryption.",
     Unit::kPath, ""},
    {"gateway.drain_delay",
     "How long a stopping gateway keeps its ports open while /healthz fails, so that a load "
     "balancer can notice the stop.",
     Unit::kDuration, "0s", 0, 1 * kHour},
    {"gateway.drain_time",
     "How long a stopping gateway lets running requests finish. It refuses new connections "
     "meanwhile, so raise it only if other gateways take those: see cairn-gateway(8).",
     Unit::kDuration, "5s", 0, 24 * kHour},
    {"gateway.key",
     "File with the cluster's secret key, as client.key. Unset: the file that the metadata server "
     "names, if root or the user of the gateway owns it.",
     Unit::kPath, ""},
    {"gateway.key_required",
     "Whether servers without the key are refused. Set it to false only while adding a key to a "
     "cluster that had none.",
     Unit::kBool, "true"},
    readNearSetting("gateway.read_near"),
    {"gateway.metrics_listen", "Address and port of /metrics and /healthz. Empty: none.",
     Unit::kEndpoint, "127.0.0.1:7711"},
    {"gateway.log_level", "Lowest level of the messages that are logged.", Unit::kChoice, "info", 0,
     0, kLogLevels},
};

}  // namespace

std::span<const Setting> gatewaySettings() {
  return kGateway;
}

}  // namespace cairn
