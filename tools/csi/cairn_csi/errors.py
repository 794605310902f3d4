"""Failures that the caller is told about. Kubernetes shows their text in events."""
import enum


class Code(enum.Enum):
    """The names are those of gRPC's status codes."""
    INVALID_ARGUMENT = enum.auto()
    NOT_FOUND = enum.auto()
    ALREADY_EXISTS = enum.auto()
    FAILED_PRECONDITION = enum.auto()
    OUT_OF_RANGE = enum.auto()
    # After these two, Kubernetes assumes that the call may have left something behind.
    ABORTED = enum.auto()
    UNAVAILABLE = enum.auto()


class Failure(Exception):
    def __init__(self, code: Code, text: str) -> None:
        super().__init__(text)
        self.code = code


class NotMounted(Failure):
    def __init__(self, path: str) -> None:
        super().__init__(Code.UNAVAILABLE, f"Cairn is not mounted at {path}; check the node's fstab, or the pod of mount.yaml")


class WrongMode(Failure):
    def __init__(self, id_: str, is_block: bool) -> None:
        kind, mode = ("a block device", "Block") if is_block else ("a directory", "Filesystem")
        in_nomad = "block-device" if is_block else "file-system"
        super().__init__(Code.INVALID_ARGUMENT, f"{id_} holds {kind}; use volumeMode: {mode} (Nomad: {in_nomad})")


def require(**fields: object) -> None:
    for name, value in fields.items():
        if not value:
            raise Failure(Code.INVALID_ARGUMENT, f"the request lacks {name}")
