# The tests themselves get -Og, which GCC compiles faster than any other level, even -O0.
doctest_main = static_library('doctest_main', 'unit/main.cc', include_directories: root_inc,
  override_options: ['optimization=g'])

# Several sources make one translation unit, so that what they all share is compiled once: for the
# tests of mds/ops a fifth of the time. Names in anonymous namespaces must differ within a program.

# Each assertion is one function call. An exception in its expression then fails and ends the whole test case.
fast_asserts = '-DDOCTEST_CONFIG_SUPER_FAST_ASSERTS'
test_code = compiled_at['g'] + {'cpp_args': compiled_at['g']['cpp_args'] + [fast_asserts]}
test_program = test_code + {'link_with': doctest_main, 'include_directories': root_inc}
# Of all copies of a template function, the linker keeps the first. So the long tests name the optimised libraries before
# their own cases in `link_whole`, which saves up to 40 % of their time.

# Ninja builds in this order. The simulator takes longest, and would keep one CPU busy alone at the end.
subdir('sim')
subdir('unit')
subdir('lint')
if meson.get_external_property('benchmarks', true)
  subdir('bench')
endif
subdir('fuzz')
