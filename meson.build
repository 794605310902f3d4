project('cairn', 'cpp',
  version: '0.1.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0',
  default_options: [
    'debug=false',
    'optimization=2',
    # The sources of a target make one translation unit, so headers and templates are compiled once for all of them.
    # It is the default, so that users and packages build what tools/check has built.
    'unity=on',
    'unity_size=256',
    'b_ndebug=false',
    'warning_level=3',
    'werror=true',
    'b_lundef=false',
  ])

compiler = meson.get_compiler('cpp')
# clang serves only tools/fuzz, because GCC has no libFuzzer.
is_gcc = compiler.get_id() == 'gcc'
if compiler.version().version_compare(is_gcc ? '<16' : '<22')
  error('Cairn needs GCC 16 or later, but found @0@ @1@; set CXX, see cairn-install(7)'.format(compiler.get_id(), compiler.version()))
endif

add_project_arguments(
  '-std=c++23',  # Meson 1.0 does not know this name
  '-Wno-unused-parameter', '-Wnon-virtual-dtor', '-Woverloaded-virtual',
  '-D_FILE_OFFSET_BITS=64', '-D_GNU_SOURCE', '-fno-omit-frame-pointer',
  '-fPIC',  # for programs too, so that they can share a precompiled header with libraries
  language: 'cpp')

if is_gcc
  add_project_arguments(
    '-Wno-subobject-linkage',  # takes the sources of a unity build for headers
    '-Wno-maybe-uninitialized',  # fires on the cleanup after an exception in an initializer
    '-fno-inline-functions', '-fno-inline-functions-called-once',  # see "Inlining" in ARCHITECTURE.md
    '--param=ggc-min-heapsize=786432',  # no collection of the compiler's garbage below 1.5 GiB: 5 % faster
    language: 'cpp')
endif

# Sanitized builds: -Db_sanitize=address,undefined or -Db_sanitize=thread.
if get_option('b_sanitize') != 'none'
  # Sizes of objects are looked at by the address sanitizer; as undefined behaviour they take a fifth of the compiler's time.
  add_project_arguments('-fno-sanitize-recover=all', '-fno-sanitize=vptr,object-size', language: 'cpp')
  # GCC's shared runtimes refuse to start behind LD_PRELOAD, and the shared UBSan ignores log_path beside ASan.
  if is_gcc
    add_project_link_arguments('-static-libasan', '-static-libubsan', language: 'cpp')
  endif
endif

root_inc = include_directories('.')

dep_capnp = dependency('capnp', version: '>=0.9', include_type: 'system')
dep_uring = dependency('liburing', version: '>=2.3', include_type: 'system')
dep_fuse = dependency('fuse3', version: '>=3.14', include_type: 'system')
dep_isal = dependency('libisal', include_type: 'system')
dep_jerasure = compiler.find_library('Jerasure', has_headers: 'jerasure/reed_sol.h')
dep_openssl = dependency('openssl', include_type: 'system')
dep_toml = dependency('tomlplusplus', include_type: 'system')
dep_json = dependency('nlohmann_json', include_type: 'system')
dep_cli11 = dependency('CLI11', include_type: 'system')
dep_xxhash = dependency('libxxhash', include_type: 'system')
dep_blkid = dependency('blkid', include_type: 'system')
dep_libmount = dependency('mount', include_type: 'system')
dep_snappy = dependency('snappy', include_type: 'system')
dep_lz4 = dependency('liblz4', include_type: 'system')
dep_zstd = dependency('libzstd', include_type: 'system')
dep_re2 = dependency('re2', include_type: 'system')
dep_pugixml = dependency('pugixml', include_type: 'system')
dep_crypt = dependency('libcrypt', include_type: 'system')
dep_curl = dependency('libcurl', version: '>=7.88', include_type: 'system')
dep_jose = dependency('jose', include_type: 'system')
dep_ssh = dependency('libssh', version: '>=0.10', include_type: 'system')
dep_libldap = dependency('ldap', version: '>=2.5', include_type: 'system')
dep_gssapi = compiler.find_library('gssapi_krb5', has_headers: 'gssapi/gssapi_ext.h')
dep_leveldb = compiler.find_library('leveldb')
dep_threads = dependency('threads')
dep_doctest = declare_dependency()  # header only: doctest/doctest.h


subdir('tools/await_guard')
subdir('common')
subdir('mds')
subdir('osd')
subdir('client')
subdir('tools')
subdir('test')
subdir('man')
subdir('packaging')

# What it takes to run Cairn, without tests: `ninja programs`.
alias_target('programs', cairn, cairn_mds, cairn_osd, cairn_nbd, cairn_gateway, cairn_tierd, libcairn, conf_page)
