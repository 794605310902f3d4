subdir('timeseries')
subdir('documents')
