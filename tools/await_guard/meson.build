# Only developers need the guard: it changes no generated code. test/lint/awaits.py fails if it is missing but needed.
await_guard = []
await_guard_args = []
if is_gcc and compiler.version().version_compare('<17')
  plugin_headers = run_command(compiler.cmd_array(), '-print-file-name=plugin', check: true).stdout().strip() / 'include'
  if import('fs').exists(plugin_headers / 'gcc-plugin.h') and compiler.has_header('gmp.h')
    await_guard = custom_target('await_guard', input: 'await_guard.cc', output: 'await_guard.so',
      command: [compiler.cmd_array(), '-shared', '-fPIC', '-fno-rtti', '-Og', '-isystem', plugin_headers, '@INPUT@', '-o', '@OUTPUT@'])
    await_guard_args = ['-fplugin=' + await_guard.full_path()]
  endif
endif
