subdir('timeseries')
