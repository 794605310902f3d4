"""Dataclasses as protobuf messages. A field is declared as `name: Annotated[TYPE, NUMBER]`.

TYPE is str, int, bool or a dataclass, also as `list[TYPE]`, or as `TYPE | None` for a dataclass.
"""
import functools
import typing
from typing import Any, NamedTuple, TypeVar

from google.protobuf import message_factory  # type: ignore[import]
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Proto, FileDescriptorProto  # type: ignore[import]

T = TypeVar("T")
# int32 and enums have the encoding of int64.
_SCALARS = {str: Proto.TYPE_STRING, int: Proto.TYPE_INT64, bool: Proto.TYPE_BOOL}


class _Field(NamedTuple):
    name: str
    number: int
    kind: Any
    repeated: bool


@functools.cache
def _fields(kind: Any) -> list[_Field]:
    fields = []
    for name, hint in typing.get_type_hints(kind, include_extras=True).items():
        declared, number = typing.get_args(hint)
        item = (typing.get_args(declared) or [declared])[0]
        fields.append(_Field(name, number, item, typing.get_origin(declared) is list))
    return fields


def _from_message(kind: Any, message: Any) -> Any:
    if kind in _SCALARS:
        return message
    present = {descriptor.name: value for descriptor, value in message.ListFields()}
    values = {}
    for name, _, item, repeated in _fields(kind):
        if repeated:
            values[name] = [_from_message(item, each) for each in present.get(name, [])]
        elif name in present:
            values[name] = _from_message(item, present[name])
    return kind(**values)


class Codec:
    def __init__(self, kinds: list[type]) -> None:
        file = FileDescriptorProto(name="cairn_csi", syntax="proto3")
        for kind in kinds:
            message = file.message_type.add(name=kind.__name__)
            for name, number, item, repeated in _fields(kind):
                message.field.add(name=name, number=number, type=_SCALARS.get(item, Proto.TYPE_MESSAGE),
                                  type_name=None if item in _SCALARS else item.__name__,
                                  label=Proto.LABEL_REPEATED if repeated else Proto.LABEL_OPTIONAL)
        self._classes = message_factory.GetMessages([file])

    def encode(self, value: object) -> bytes:
        return bytes(self._to_message(value).SerializeToString())

    def decode(self, kind: type[T], data: bytes) -> T:
        """Drops undeclared fields."""
        return typing.cast(T, _from_message(kind, self._classes[kind.__name__].FromString(data)))

    def _to_message(self, value: object) -> Any:
        if value is None or isinstance(value, (str, int)):
            return value
        if isinstance(value, list):
            return [self._to_message(each) for each in value]
        return self._classes[type(value).__name__](**{n: self._to_message(v) for n, v in vars(value).items()})
