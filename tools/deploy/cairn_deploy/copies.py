"""The files of this machine that settings name as { copy = "FILE" }. No message shows their content."""
import base64
import codecs
import hmac
import os
import re
import ssl
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from .steps import Failure

COPIES = "/etc/cairn/copies"
TLS_PAIRS = {f"{name}_certificate": f"{name}_private_key" for name in ("s3", "website", "dav", "hdfs")}
KEYTAB = "kerberos_keytab"
# A running daemon notices a change of these files.
LIVE = ("s3_keys", "dav_users", "hdfs_users", "sftp_users", "ldap_ca", "ldap_bind_password_file", "bucket_credentials",
        KEYTAB, *TLS_PAIRS, *TLS_PAIRS.values())
COPYABLE = (*LIVE, "token", "sftp_host_key", "disk_key", "disk_cache_key", "etcd_ca", "etcd_cert", "etcd_key")
MAX_LENGTH = 1 << 20


def is_binary(path: str) -> bool:
    """The text of such a copy is its content in Base64."""
    return path.startswith(COPIES + "/") and path.endswith("." + KEYTAB)


@dataclass
class Copy:
    setting: str
    source: str

    def path_for(self, conf: str) -> str:
        """Each unit has its own copy, so that it can change or fall back independently of the others."""
        return f"{COPIES}/{os.path.basename(conf).removesuffix('.conf')}.{self.setting}"

    @cached_property
    def text(self) -> str:
        """Read on first use, because a cluster must be able to stop without the file. Decoded as in agent.read()."""
        where = f"{self.setting}: {self.source}"
        try:
            with open(self.source, "rb") as file:
                content = file.read(MAX_LENGTH + 1)
            if not content.removeprefix(codecs.BOM_UTF8).strip() or len(content) > MAX_LENGTH:
                raise Failure(f"{where} is empty, or has more than 1 MiB; check the file and its path")
            if self.setting != KEYTAB:
                return re.sub(r"\r\n?", "\n", content.decode("utf-8-sig"))
        except OSError as error:
            raise Failure(f"{where}: {error.strerror}; copy must name a readable file on this machine") from None
        except UnicodeDecodeError:
            raise Failure(f"{where} is not UTF-8 text; save it as UTF-8, or a certificate as PEM") from None
        if not content.startswith((b"\5\1", b"\5\2")):
            raise Failure(f"{where} is no keytab; name the file that ktadd has written, see cairn-kerberos(7)")
        return base64.b64encode(content).decode()


def copy_of(where: str, setting: str, table: dict[str, Any], directory: str) -> Copy:
    source = table.get("copy")
    if len(table) != 1 or not isinstance(source, str) or not source or not source.isprintable():
        raise Failure(f'{where}: write {setting} = {{ copy = "FILE" }} for a file on this machine, '
                      f'or {setting} = "PATH" for one on the host')
    return Copy(setting, os.path.join(directory, os.path.expanduser(source)))


def copies_in(conf: str, settings: dict[str, Any]) -> dict[str, Copy]:
    return {value.path_for(conf): value for value in settings.values() if isinstance(value, Copy)}


def is_disk_key(line: str) -> bool:
    """The id is the key's checksum, as in common/crypto/disk_keys.cc."""
    if not (match := re.fullmatch(r"cairndisk1:([0-9a-f]{16}):([0-9a-f]{64})", line)):
        return False
    return hmac.digest(bytes.fromhex(match[2]), b"cairn disk key id", "sha256").hex().startswith(match[1])


def key_lines(text: str) -> list[str]:
    lines = (line.strip(" \t") for line in text.split("\n"))
    return [line for line in lines if line and not line.startswith("#")]


def disk_keys(text: str) -> list[str]:
    """The first one is the current key."""
    return list(filter(is_disk_key, key_lines(text)))


def keys_only_in(text: str, other: str) -> list[str]:
    return [key for key in disk_keys(text) if key not in disk_keys(other)]


def check_certificates(copies: list[Copy]) -> None:
    """A running gateway ignores a wrong pair, and then fails at its next start."""
    sources = {copy.setting: copy.source for copy in copies}
    for certificate, key in TLS_PAIRS.items():
        if certificate in sources and key in sources:
            try:
                ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(sources[certificate], sources[key], "")
            except ssl.SSLError as error:
                raise Failure(f"{certificate}: {sources[certificate]} cannot be used with {sources[key]} "
                              f"({error.reason or 'unreadable PEM'}); name a certificate and its private key, "
                              "as PEM without a password") from None
