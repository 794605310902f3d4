"""embed.py FILE...: prints the C++ source that defines pageFiles() of page.h."""
import pathlib
import sys

TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}

print('#include "tools/cairn/web/page.h"')
print("std::span<const cairn::tools::web::PageFile> cairn::tools::web::pageFiles() {")
print("  static constexpr PageFile kFiles[] = {")
for file in map(pathlib.Path, sys.argv[1:]):
    path = "/" if file.name == "index.html" else "/" + file.name
    content = "".join(f"\\x{byte:02x}" for byte in file.read_bytes())
    print(f'      {{"{path}", "{TYPES[file.suffix]}; charset=utf-8", "{content}"}},')
print("  };\n  return kFiles;\n}")
