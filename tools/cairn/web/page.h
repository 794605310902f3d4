// The files of the folder page/, which embed.py compiles into the program. Any thread.
#pragma once

#include <span>
#include <string_view>

namespace cairn::tools::web {

struct PageFile {
  std::string_view path;  // in the URL
  std::string_view type;  // the value of Content-Type
  std::string_view content;
};
std::span<const PageFile> pageFiles();

}  // namespace cairn::tools::web
