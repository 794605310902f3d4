# Measurements. Run by hand; built with everything else so that they go on compiling.
executable('audit_trail', 'audit_trail.cc', dependencies: dep_mds, override_options: edge_options)
executable('mds_bench', 'mds_bench.cc', dependencies: dep_mds, override_options: edge_options)
executable('store_bench', 'store_bench.cc', dependencies: dep_osd, override_options: edge_options)
executable('empty_fs', 'empty_fs.cc', dependencies: dep_fuse, override_options: edge_options)
