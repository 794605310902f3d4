// The programs in bin/ of the portable build. PREFIX/bin/NAME runs PREFIX/lib/cairn/NAME with the
// bundled libraries. Linked statically; packaging/build-portable defines CAIRN_HOST_LOADER.
//
// An ELF file names its loader by an absolute path, so a movable tree must start the loader itself.
// The launcher maps it into this process, because execve(2) would replace /proc/self/exe, the
// process name and the command line. `cairn up`, `cairn reload` and cairn-unmount.service need
// those. The environment stays unchanged, so child processes use the host's libraries.
#include <alloca.h>
#include <err.h>
#include <fcntl.h>
#include <link.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <span>
#include <string_view>

namespace {

constexpr int kCannotStart = 127;

[[noreturn]] void failOn(const char* path, const char* reason) {
  ::errx(kCannotStart, "%s: %s; unpack the whole archive again, see cairn-install(7)", path,
         reason);
}

// `bytes` is empty if the file cannot be read.
struct MappedFile {
  explicit MappedFile(const char* path) : fd(::open(path, O_RDONLY | O_CLOEXEC)) {
    struct stat st{};
    if (fd < 0 || ::fstat(fd, &st) != 0) return;
    const void* at = ::mmap(nullptr, st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (at != MAP_FAILED) bytes = {static_cast<const char*>(at), static_cast<size_t>(st.st_size)};
  }
  MappedFile(MappedFile&&) = delete;
  ~MappedFile() {
    if (!bytes.empty()) ::munmap(const_cast<char*>(bytes.data()), bytes.size());
    if (fd >= 0) ::close(fd);
  }

  const int fd;
  std::string_view bytes;
};

// The host's modules for user and host names (nsswitch.conf) do not load into an older glibc than
// the host's. So the bundled glibc is used only if it is the newer one.
bool hostGlibcSuffices() {
  constexpr std::string_view kBanner = " release version 2.";  // of `ld.so --version`, since 2.33
  const MappedFile loader(CAIRN_HOST_LOADER);
  const size_t at = loader.bytes.find(kBanner);
  return at != std::string_view::npos &&
         std::atoi(loader.bytes.data() + at + kBanner.size()) >= __GLIBC_MINOR__;
}

// Maps a segment as the kernel would; see elf(5).
bool mapSegment(int fd, const ElfW(Phdr) & segment, char* base) {
  const size_t page = ::getpagesize(), lead = segment.p_vaddr % page;
  const int protection = PROT_READ | (segment.p_flags & PF_W ? PROT_WRITE : 0) |
                         (segment.p_flags & PF_X ? PROT_EXEC : 0);
  char* start = base + segment.p_vaddr - lead;
  const size_t fileBytes = lead + segment.p_filesz;
  if (::mmap(start, fileBytes, protection, MAP_PRIVATE | MAP_FIXED, fd, segment.p_offset - lead) ==
      MAP_FAILED)
    return false;
  if (segment.p_memsz == segment.p_filesz) return true;
  std::memset(start + fileBytes, 0, (page - fileBytes % page) % page);
  return ::mprotect(start, lead + segment.p_memsz, protection) == 0;
}

// Returns the loader's ELF header, which lies at its base address.
const ElfW(Ehdr) & mapLoader(const char* path) {
  const MappedFile file(path);
  if (file.fd < 0) failOn(path, std::strerror(errno));
  const auto* header = reinterpret_cast<const ElfW(Ehdr)*>(file.bytes.data());
  if (!file.bytes.starts_with(ELFMAG) || file.bytes.size() < sizeof *header ||
      file.bytes.size() < header->e_shoff)
    failOn(path, "the file is damaged");
  const std::span segments(reinterpret_cast<const ElfW(Phdr)*>(&file.bytes[header->e_phoff]),
                           header->e_phnum);
  size_t sizeBytes = 0;
  for (const auto& segment : segments)
    sizeBytes = std::max(sizeBytes, segment.p_vaddr + segment.p_memsz);
  void* base = ::mmap(nullptr, sizeBytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (base == MAP_FAILED) ::err(kCannotStart, "memory for %s", path);
  for (const auto& segment : segments)
    if (segment.p_type == PT_LOAD && !mapSegment(file.fd, segment, static_cast<char*>(base)))
      ::err(kCannotStart, "%s cannot be mapped", path);
  return *static_cast<const ElfW(Ehdr)*>(base);
}

// Starts the loader as a command, with `words` in place of argv[0]. A process begins with argc,
// argv, the environment and the auxiliary vector on its stack (System V ABI, "Process
// Initialization"). This function builds a changed copy of them.
[[noreturn]] void enter(const ElfW(Ehdr) & loader, std::span<const char*> words, int argc,
                        char** argv) {
  const auto base = reinterpret_cast<uintptr_t>(&loader);
  const uintptr_t entry = base + loader.e_entry;
  char** variable = argv + argc + 1;
  while (*variable != nullptr) ++variable;
  auto* aux = reinterpret_cast<ElfW(auxv_t)*>(variable + 1);
  for (; aux->a_type != AT_NULL; ++aux) {
    if (aux->a_type == AT_ENTRY) aux->a_un.a_val = entry;
    if (aux->a_type == AT_PHDR) aux->a_un.a_val = base + loader.e_phoff;
    if (aux->a_type == AT_PHNUM) aux->a_un.a_val = loader.e_phnum;
  }
  const std::span rest(argv + 1, reinterpret_cast<char**>(aux + 1));
  auto* stack = static_cast<size_t*>(alloca(sizeof(size_t) * (1 + words.size() + rest.size())));
  stack[0] = words.size() + argc - 1;
  std::memcpy(stack + 1, words.data(), words.size_bytes());
  std::memcpy(stack + 1 + words.size(), rest.data(), rest.size_bytes());
#if defined(__x86_64__)
  asm volatile("mov %0, %%rsp; jmp *%1" : : "r"(stack), "r"(entry) : "memory");
#elif defined(__aarch64__)
  asm volatile("mov sp, %0; br %1" : : "r"(stack), "r"(entry) : "memory");
#else
#error "add the two instructions that set the stack pointer and jump on this architecture"
#endif
  __builtin_unreachable();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc == 0) return kCannotStart;
  static char directory[PATH_MAX], program[2 * PATH_MAX], bundledLoader[2 * PATH_MAX];
  if (::readlink("/proc/self/exe", directory, sizeof directory - 1) < 0)
    ::errx(kCannotStart, "/proc/self/exe: %s; mount /proc", std::strerror(errno));
  char* name = std::strrchr(directory, '/');
  *name++ = '\0';
  // After an upgrade, a running program may still start the replaced launcher.
  if (char* suffix = std::strstr(name, " (deleted)")) *suffix = '\0';
  std::snprintf(program, sizeof program, "%s/../lib/cairn/%s", directory, name);
  std::snprintf(bundledLoader, sizeof bundledLoader, "%s/../lib/cairn/glibc%s", directory,
                std::strrchr(CAIRN_HOST_LOADER, '/'));
  if (::access(program, R_OK) != 0) failOn(program, std::strerror(errno));

  const bool useHost = hostGlibcSuffices();
  const char* loader = useHost ? CAIRN_HOST_LOADER : bundledLoader;
  // This replaces LD_LIBRARY_PATH. The loader finds the host's modules through /etc/ld.so.cache.
  const char* libraries = useHost ? "$ORIGIN" : "$ORIGIN:$ORIGIN/glibc";
  const char* words[] = {loader, "--library-path", libraries, "--argv0", argv[0], program};
  enter(mapLoader(loader), words, argc, argv);
}
