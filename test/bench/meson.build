# Measurements. Run by hand; built by the full check so that they go on compiling.
executable('audit_trail', 'audit_trail.cc', dependencies: dep_mds, kwargs: edge_code)
executable('mds_bench', 'mds_bench.cc', dependencies: dep_mds, kwargs: edge_code)
executable('store_bench', 'store_bench.cc', dependencies: dep_osd, kwargs: edge_code)
executable('empty_fs', 'empty_fs.cc', dependencies: dep_fuse)
