#include "tools/cairn/proof/formats.h"

#include <algorithm>
#include <istream>

#include "common/base/text.h"

namespace cairn::tools::proof {

namespace {

struct KindWord {
  Kind kind;
  std::string_view word;
  bool hasDigest;
};
constexpr KindWord kKindWords[] = {{Kind::kFile, "file", true},
                                   {Kind::kDirectory, "directory", false},
                                   {Kind::kSymlink, "symlink", true},
                                   {Kind::kSpecial, "special", false}};

std::string lineOf(const std::string& path, const Entry& entry) {
  const KindWord& kind = *std::ranges::find(kKindWords, entry.kind, &KindWord::kind);
  return std::string(kind.word) + ' ' + (kind.hasDigest ? audit::hexOf(entry.digest) + ' ' : "") +
         percentEncoded(path, "/") + '\n';
}

// Reads words, so the changes that mail and editors make to white space do no harm. After the first
// error, all words are empty.
class WordReader {
 public:
  // Reads the first line, which must announce `what`.
  WordReader(std::istream& in, const std::string& what) : in_(in) {
    std::string magic = word();
    if (magic.starts_with("\xef\xbb\xbf")) magic.erase(0, 3);
    if (magic.starts_with("\xff\xfe") || magic.starts_with("\xfe\xff"))
      reject(Errc::kInvalid, "the text is in UTF-16; save it as UTF-8");
    else if (magic != "cairn-" + what)
      reject(Errc::kInvalid, "not a " + what + ": it must begin with cairn-" + what);
    else if (word() != "1")
      reject(Errc::kVersion, "this program reads only version 1 of a " + what + "; update cairn");
  }

  // Empty at the end of the text.
  std::string word() {
    constexpr std::streamsize kLongest = 1 << 20;
    std::string out;
    if (!outcome) return out;
    while (std::isspace(in_.peek()) != 0) line_ += in_.get() == '\n' ? 1 : 0;
    in_.width(kLongest);
    in_ >> out;
    if (in_.bad()) reject(Errc::kIo, "it cannot be read as a file");
    return out;
  }

  Digest digest() { return required(parseDigest(word()), "64 hexadecimal digits"); }
  std::string name() { return required(percentDecoded(word()), "a percent-encoded name"); }
  std::string bytes() { return required(fromHex(word()), "hexadecimal digits"); }

  // With a second spelling, "a//b" could be proved absent although "a/b" exists.
  std::string path() {
    std::string out = name();
    if (listedPath(out) != out) expected("a relative path in its shortest form");
    return out;
  }

  void expected(const std::string& what) {
    reject(Errc::kInvalid,
           "line " + std::to_string(line_) + ": expected " + what + "; get an undamaged copy");
  }

  Result<void> outcome;

 private:
  template <class T>
  T required(std::optional<T> value, const std::string& what) {
    if (!value) expected(what);
    return std::move(value).value_or(T{});
  }

  void reject(Errc code, std::string message) {
    if (outcome) outcome = fail(code, std::move(message));
  }

  std::istream& in_;
  uint64_t line_ = 1;
};

}  // namespace

std::string textOf(const Manifest& manifest) {
  std::string out = "cairn-manifest 1\nroot " + audit::hexOf(manifest.root) + '\n';
  if (const auto& origin = manifest.origin)
    out += "snapshot " + toHex(origin->id) + ' ' + percentEncoded(origin->name) + '\n';
  for (const auto& [path, entry] : manifest.listing) out += lineOf(path, entry);
  return out;
}

Result<Manifest> readManifest(std::istream& in) {
  WordReader text(in, "manifest");
  Manifest manifest;
  if (text.word() != "root") text.expected("root");
  manifest.root = text.digest();
  std::string word = text.word();
  if (word == "snapshot") {
    manifest.origin.emplace().id = text.bytes();
    manifest.origin->name = text.name();
    word = text.word();
  }
  for (; !word.empty(); word = text.word()) {
    const KindWord* kind = std::ranges::find(kKindWords, word, &KindWord::word);
    if (kind == std::end(kKindWords)) {
      text.expected("file, directory, symlink or special");
      break;
    }
    const Entry entry{kind->kind, kind->hasDigest ? text.digest() : Digest{}};
    if (!manifest.listing.emplace(text.path(), entry).second) text.expected("each path only once");
  }
  TRY(text.outcome);
  if (rootOf(manifest.listing) != manifest.root)
    return fail(
        Errc::kCorrupt,
        "its entries do not match its root, so it was changed or cut off; get an undamaged copy");
  return manifest;
}

std::string textOf(const Proof& proof) {
  std::string out = "cairn-proof 1\n";
  out += proof.content ? lineOf(proof.path, {Kind::kFile, *proof.content})
                       : "absent " + percentEncoded(proof.path, "/") + '\n';
  if (proof.other)
    out +=
        "other " + audit::hexOf(proof.other->key) + ' ' + audit::hexOf(proof.other->value) + '\n';
  for (const Digest& sibling : proof.siblings) out += audit::hexOf(sibling) + '\n';
  return out + "end\n";
}

Result<Proof> readProof(std::istream& in) {
  WordReader text(in, "proof");
  Proof proof;
  std::string word = text.word();
  if (word == "file")
    proof.content = text.digest();
  else if (word != "absent")
    text.expected("file or absent");
  proof.path = text.path();
  word = text.word();
  if (word == "other" && !proof.content) {
    proof.other = Leaf{text.digest(), text.digest()};
    word = text.word();
  }
  for (; parseDigest(word) && proof.siblings.size() < kKeyBits; word = text.word())
    proof.siblings.push_back(*parseDigest(word));
  if (word != "end") text.expected("64 hexadecimal digits, or end");
  if (!text.word().empty()) text.expected("nothing after end");
  TRY(text.outcome);
  return proof;
}

std::optional<Digest> parseDigest(std::string_view text) {
  const auto bytes = fromHex(text);
  if (!bytes || bytes->size() != sizeof(Digest)) return std::nullopt;
  return audit::digestIn(*bytes);
}

std::optional<std::string> listedPath(std::string_view path) {
  if (path.empty() || path.starts_with('/') || path.contains('\0')) return std::nullopt;
  std::string out;
  while (!path.empty()) {
    const std::string_view name = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(path.size(), name.size() + 1));
    if (name == "..") return std::nullopt;
    if (!name.empty() && name != ".") out.append(out.empty() ? "" : "/").append(name);
  }
  return out.empty() ? kTop : out;
}

}  // namespace cairn::tools::proof
