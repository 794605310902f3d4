# Rules of the tree that a compiler does not know. Each prints FILE:LINE: what is wrong.
python = find_program('python3')
foreach name : ['includes', 'layout', 'phrases', 'seams']
  test(name, python, args: ['-B', files(name + '.py')], suite: 'lint')
endforeach
# Names that nobody has defined would be found only where a test gets that far.
test('python', find_program('env'), args: ['pyflakes3', 'test', 'packaging/helm', 'tools'],
  workdir: meson.project_source_root(), suite: 'lint')
test('perl', find_program('env'), args: ['perlcritic', '--profile', 'tools/proxmox/perlcriticrc', 'tools/proxmox', 'test/system/proxmox_node'],
  workdir: meson.project_source_root(), suite: 'lint')
test('awaits', python, args: ['-B', files('awaits.py'), compiler.cmd_array(), await_guard_args], depends: await_guard, suite: 'lint')
