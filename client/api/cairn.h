// libcairn: the files of a Cairn cluster, without a mount. For C99 and C++. See libcairn(3).
//
// A function behaves like the system call of the same name, but returns a negative errno on
// failure. Any thread may call any function. Paths start at the root of the connection.
// No permissions are checked: a process with the cluster's key can read and change all files.
//
// Changes of names and attributes are durable when they return. Written data is durable after
// cairn_fsync() or cairn_close(). The option "batch" weakens both promises.
// Other clients see each change at once.
#pragma once

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct cairn_fs cairn_fs;

typedef struct cairn_attr {
  uint64_t ino, size, blocks, rdev;                // `blocks` counts units of 512 bytes
  int64_t atime_ns, mtime_ns, ctime_ns, btime_ns;  // since 1970
  uint32_t mode, nlink, uid, gid;
} cairn_attr;

typedef struct cairn_dirent {
  cairn_attr attr;  // as from cairn_lstat()
  char name[256];
} cairn_dirent;

typedef struct cairn_capacity {
  uint64_t bytes_total, bytes_free, inodes_used, inodes_free;
} cairn_capacity;

// One read of cairn_read_many().
typedef struct cairn_read {
  const char* path;
  int64_t offset;  // if negative, counts from the end of the file
  size_t size;     // the most bytes to read
  void* data;      // if NULL, a read of at least one byte sets it; pass it to cairn_free() then
  int64_t result;  // set to the number of bytes, or to a negative errno
} cairn_read;

#define CAIRN_NOREPLACE 1     // cairn_rename(): fail if the new name exists
#define CAIRN_NOFOLLOW 0x100  // cairn_chown(), cairn_utimens(): change a symbolic link itself
#define CAIRN_KEEP_ID UINT32_MAX
#define CAIRN_KEEP_TIME INT64_MIN
#define CAIRN_NOW (INT64_MIN + 1)

// The cause of this thread's latest failure. The thread's next failure overwrites the text.
const char* cairn_last_error(void);

// `mds` is "HOST:PORT[,HOST:PORT...][:/PATH]"; PATH becomes the root of the connection.
// If `key_file` is NULL, the MDS supplies the path of the local key file.
// `timeout_ms` limits the wait for unreachable servers. With 0, this call waits for 10 s, and later
// calls wait without limit. A forked child must make its own connection.
int cairn_connect(const char* mds, const char* key_file, uint32_t timeout_ms, cairn_fs** fs);
// `options` is NULL, or has the form of mount options: "ro,cache_bytes=1GiB".
int cairn_connect_with(const char* mds, const char* key_file, uint32_t timeout_ms,
                       const char* options, cairn_fs** fs);
// Stores all written data and closes all files. The connection ends even if that fails.
int cairn_disconnect(cairn_fs* fs);
// Returns the previous mask. A new connection has the mask of the process.
int cairn_umask(cairn_fs* fs, uint32_t mask);
// Makes all earlier writes and changes of the connection durable.
int cairn_sync(cairn_fs* fs);
// Writes a line "NAME NUMBER" for each counter. Treats its buffer as cairn_getxattr() does.
int cairn_counters(cairn_fs* fs, char* text, size_t size);

// Returns a descriptor that is valid only with `fs`. `flags` are the O_* of <fcntl.h>.
int cairn_open(cairn_fs* fs, const char* path, int flags, uint32_t mode);
// Frees the descriptor even if storing its data fails.
int cairn_close(cairn_fs* fs, int fd);
// These three return the number of bytes. A read is short only at the end of the file. A write is
// never short; if it fails, a part of it may have been written.
int64_t cairn_pread(cairn_fs* fs, int fd, void* data, size_t size, int64_t offset);
int64_t cairn_pwrite(cairn_fs* fs, int fd, const void* data, size_t size, int64_t offset);
// An append of up to 1 MiB is atomic among all clients.
int64_t cairn_append(cairn_fs* fs, int fd, const void* data, size_t size);
int cairn_fsync(cairn_fs* fs, int fd);
int cairn_ftruncate(cairn_fs* fs, int fd, int64_t size);
int cairn_fstat(cairn_fs* fs, int fd, cairn_attr* attr);
// `operation` is made of the LOCK_* of <sys/file.h>.
int cairn_flock(cairn_fs* fs, int fd, int operation);
// Copies up to `count` further entries of an open directory to `entries`, without "." and "..".
// Returns their number, which is 0 only at the end.
int cairn_readdir(cairn_fs* fs, int fd, cairn_dirent* entries, size_t count);

// Runs `concurrency` of the reads at a time: at most 1024, and 0 means 64. Returns the number of
// reads that have failed; cairn_last_error() describes the first of them. If the call itself fails,
// no read has run.
int64_t cairn_read_many(cairn_fs* fs, cairn_read* reads, size_t count, uint32_t concurrency);
void cairn_free(void* data);

int cairn_mkdir(cairn_fs* fs, const char* path, uint32_t mode);
int cairn_rmdir(cairn_fs* fs, const char* path);
int cairn_unlink(cairn_fs* fs, const char* path);
int cairn_rename(cairn_fs* fs, const char* from, const char* to, int flags);
int cairn_link(cairn_fs* fs, const char* from, const char* to);
int cairn_symlink(cairn_fs* fs, const char* target, const char* path);

int cairn_stat(cairn_fs* fs, const char* path, cairn_attr* attr);
int cairn_lstat(cairn_fs* fs, const char* path, cairn_attr* attr);
int cairn_truncate(cairn_fs* fs, const char* path, int64_t size);
int cairn_chmod(cairn_fs* fs, const char* path, uint32_t mode);
int cairn_chown(cairn_fs* fs, const char* path, uint32_t uid, uint32_t gid, int flags);
int cairn_utimens(cairn_fs* fs, const char* path, int64_t atime_ns, int64_t mtime_ns, int flags);
// The capacity of the cluster, or of the quota that applies to `path`.
int cairn_statfs(cairn_fs* fs, const char* path, cairn_capacity* capacity);

// These three return the length of the result, and append no NUL to it. If `size` is 0, they only
// return the length. If `size` is above 0 but too small, they fail with ERANGE.
int cairn_readlink(cairn_fs* fs, const char* path, char* target, size_t size);
int cairn_getxattr(cairn_fs* fs, const char* path, const char* name, void* value, size_t size);
int cairn_listxattr(cairn_fs* fs, const char* path, char* names, size_t size);
// `flags` are the XATTR_* of <sys/xattr.h>.
int cairn_setxattr(cairn_fs* fs, const char* path, const char* name, const void* value, size_t size,
                   int flags);
int cairn_removexattr(cairn_fs* fs, const char* path, const char* name);

#ifdef __cplusplus
}
#endif
