"""The files of a Cairn cluster, without a mount. See libcairn(3).

    with cairn.Filesystem("storage1:7700") as fs, fs.open("/notes.txt", "w") as f:
        f.write("hello")
"""
from ._file import RawFile
from ._filesystem import Capacity, DirEntry, Filesystem

__all__ = ["Capacity", "DirEntry", "Filesystem", "RawFile"]
