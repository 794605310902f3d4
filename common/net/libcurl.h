// Loads libcurl on first use. Any thread.
//
// libcurl brings about 30 other libraries. Linking it would add about 10 ms to each
// `cairn` command, and most daemons never call it. Because libcurl is not linked, packages must
// declare the dependency explicitly.
#pragma once

#include <curl/curl.h>
#include <dlfcn.h>

#include <cstdio>
#include <cstdlib>

namespace cairn {

class Libcurl {
  template <class Function>
  static Function* find(const char* name) {
    static void* const library = ::dlopen("libcurl.so.4", RTLD_NOW);
    if (void* found = library != nullptr ? ::dlsym(library, name) : nullptr)
      return reinterpret_cast<Function*>(found);
    std::fprintf(stderr, "cairn: %s; install libcurl 7.88 or later\n", ::dlerror());
    std::_Exit(127);
  }

 public:
#define CAIRN_CURL_FUNCTION(name) \
  decltype(curl_##name)* name = find<decltype(curl_##name)>("curl_" #name)
  CAIRN_CURL_FUNCTION(easy_cleanup);
  CAIRN_CURL_FUNCTION(easy_getinfo);
  CAIRN_CURL_FUNCTION(easy_init);
  CAIRN_CURL_FUNCTION(easy_perform);
  CAIRN_CURL_FUNCTION(easy_reset);
  CAIRN_CURL_FUNCTION(easy_setopt);
  CAIRN_CURL_FUNCTION(easy_strerror);
  CAIRN_CURL_FUNCTION(free);
  CAIRN_CURL_FUNCTION(slist_append);
  CAIRN_CURL_FUNCTION(slist_free_all);
  CAIRN_CURL_FUNCTION(url);
  CAIRN_CURL_FUNCTION(url_cleanup);
  CAIRN_CURL_FUNCTION(url_get);
  CAIRN_CURL_FUNCTION(url_set);
#undef CAIRN_CURL_FUNCTION
};

// If the library is missing, this ends the process, as the dynamic linker would. So a daemon must
// make its first call while it starts.
inline const Libcurl& libcurl() {
  static const Libcurl functions;
  return functions;
}

}  // namespace cairn
