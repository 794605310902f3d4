#!/usr/bin/python3
"""The principals of a real KDC sign in to cairn-gateway: WebDAV and WebHDFS."""
import base64
import contextlib
import http.client
import json
import os
import re
import shlex
import struct
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

import gssapi
import harness
from dav_tools import PASSWORD, basic, command
from kerberos_server import HOME, KADMIN, KDC, PARTNER, SERVICE, kdc
from ldap_server import ADMIN, ADMIN_PASSWORD, SLAPD, slapd
from sftp_tools import check, sh

untyped: Any = harness
eventually = untyped.eventually
untyped.need(KDC, KADMIN, SLAPD, "kinit", "curl")
SPNEGO = gssapi.OID.from_int_seq("1.3.6.1.5.5.2")
USERS = f"""ann - 5001:5001
bob {PASSWORD} 5002:5002
root {PASSWORD} 0:0
boss - 5003:0
yarn - 5004:5004 read-only
hive - 5005:5005
partner - 5006:5006 directory=/p
ldap:staff
kerberos:*@{HOME}
kerberos:ann/root@{HOME} root
kerberos:rm/*@{HOME} yarn
kerberos:hive/*@{HOME} hive act-as=ann,root,ldap:staff
kerberos:eve@{PARTNER} bob
"""
PEOPLE = """dn: cn=lena,o=test
objectClass: account
objectClass: extensibleObject
uid: lena
uidNumber: 6001
gidNumber: 6000

dn: cn=staff,o=test
objectClass: posixGroup
gidNumber: 6000
"""


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def value(self) -> Any:
        return next(iter(json.loads(self.text).values()))


def send(port: int, request: str, body: bytes | None = None, **headers: str) -> Reply:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=50)) as link:
        method, target = request.split()
        link.request(method, target, body, headers)
        reply = link.getresponse()
        return Reply(reply.status, reply.headers, reply.read().decode())


def context(who: str | Path, service: str = SERVICE, mech: Any = SPNEGO) -> Any:
    cache = who if isinstance(who, Path) else realm.cache(who)
    credentials = gssapi.Credentials(usage="initiate", store={"ccache": str(cache)})
    name = gssapi.Name(f"{service}@{HOME}", gssapi.NameType.kerberos_principal)
    return gssapi.SecurityContext(name=name, creds=credentials, mech=mech, flags=gssapi.RequirementFlag.mutual_authentication)


def negotiate(token: bytes) -> str:
    return "Negotiate " + base64.b64encode(token).decode()


def expect(status: int, words: str, port: int, request: str, who: str | Path = "", **headers: str) -> Reply:
    if who:
        headers["Authorization"] = negotiate(context(who).step())
    reply = send(port, request, None, **headers)
    check(reply.status == status and words in reply.text, f"{who} {request}: {reply.status} {reply.text}")
    return reply


def op(name: str, path: str = "/", **parameters: str) -> str:
    method = "GET" if name.startswith(("GET", "OPEN")) else "PUT"
    return f"{method} /webhdfs/v1{path}?op={name}" + "".join(f"&{key}={quote(value)}" for key, value in parameters.items())


def is_user(name: str, who: str = "", port: int = 0, **parameters: str) -> None:
    expect(200, f'"/user/{name}"', port or hdfs, op("GETHOMEDIRECTORY", **parameters), who)


def is_denied(words: str, who: str | Path = "", port: int = 0, **parameters: str) -> None:
    expect(403, words, port or hdfs, op("GETHOMEDIRECTORY", **parameters), who)


def token_of(who: str, **parameters: str) -> str:
    return str(expect(200, "", hdfs, op("GETDELEGATIONTOKEN", **parameters), who).value()["urlString"])


def second_step(reply: Reply) -> str:
    return "/" + reply.headers["Location"].split("/", 3)[3]


def settings(name: str, **more: str) -> list[str]:
    return command(c, **{"dav_users": f"{root}/{name}", "hdfs_root": "/share", "hdfs_listen": "127.0.0.1:0",
                         "hdfs_users": f"{root}/{name}", "kerberos_keytab": str(keytab), "log_level": "info",
                         "access_log": f"{root}/{name}.access", "ldap_servers": ldap.ldaps, "ldap_ca": ldap.certificate,
                         "ldap_timeout": "60s", "ldap_bind_dn": ADMIN, "ldap_bind_password_file": f"{root}/password",
                         "ldap_user_base": "o=test", "ldap_group_base": "o=test", **more})


@contextlib.contextmanager
def gateway(name: str, users: str = USERS, **more: str) -> Iterator[list[int]]:
    """Yields the ports of WebDAV and WebHDFS."""
    (root / name).write_text(users)
    with ((root / f"{name}.log").open("w") as log,
          subprocess.Popen(settings(name, **more), stdout=subprocess.PIPE, stderr=log, text=True) as process):
        try:
            assert process.stdout
            yield [int(port) for port in re.findall(r":(\d+)", process.stdout.readline())]
        finally:
            process.terminate()
    check(process.returncode == 0, f"the gateway ended with {process.returncode}")


def logged(words: str) -> None:
    text = (root / "users.log").read_text()
    check(words in text, f"expected {words!r} in {text}")


def curl_signs_in() -> None:
    curl = f"KRB5CCNAME={realm.cache('ann')} curl -4fsS --noproxy '*' --negotiate -u :"
    sh(f"{curl} -T {root}/password http://localhost:{dav}/a")
    sh(f"{curl} -L -T {root}/password 'http://localhost:{hdfs}/webhdfs/v1/b?op=CREATE'")
    for name in "ab":
        check((share / name).stat().st_uid == 5001 and (share / name).read_text() == ADMIN_PASSWORD, f"ann has written {name}")
    for port, request in ((dav, "GET /a"), (hdfs, op("GETFILESTATUS")), (hdfs, op("GETFILESTATUS") + "&user.name=ann")):
        offers = expect(401, "Kerberos", port, request).headers.get_all("WWW-Authenticate", [])
        check([offer.split()[0] for offer in offers] == ["Basic", "Negotiate"], f"the offers: {offers}")
        expect(200, "", port, request, Authorization=basic("bob"))
        expect(401, "", port, request, Authorization=basic("ann", "-"))
    wanted = f'"account":"ann","principal":"ann@{HOME}"'
    eventually(lambda: wanted in (root / "users.access").read_text(), "the access log names the user")


def both_sides_prove_themselves_once() -> None:
    for mech in (SPNEGO, gssapi.MechType.kerberos):
        client = context("ann", mech=mech)
        header = negotiate(client.step())
        reply = expect(404, "", dav, "GET /absent", Authorization=header)
        client.step(base64.b64decode(reply.headers["WWW-Authenticate"].split()[1]))
        check(client.complete, "the gateway has proved itself")
        expect(403, "used before", hdfs, op("GETFILESTATUS"), Authorization=header)
    with gateway("users3") as (before, _):
        header = negotiate(context("ann").step())
        expect(200, "", before, "GET /a", Authorization=header)
    with gateway("users3", hdfs_token_lifetime="1ms") as (after, brief):
        expect(401, "used before", after, "GET /a", Authorization=header)
        token = expect(200, "", brief, op("GETDELEGATIONTOKEN"), "ann").value()["urlString"]
    eventually(lambda: "has expired" in send(hdfs, op("GETFILESTATUS", delegation=token)).text, "the token expires")


def rules_decide_the_user() -> None:
    for principal, name in (("ann/root", "root"), ("rm/node1", "yarn"), (f"eve@{PARTNER}", "bob"), ("lena", "lena")):
        is_user(name, principal)
    for principal, words in (("ann/admin", "no line"), (f"ann@{PARTNER}", "no line"), ("stranger", "has no user"),
                             ("root", "its own line"), ("boss", "its own line"), ("Ann", "has no user"),
                             ("LENA", "ignore-case"), ("partner", "only SFTP")):
        is_denied(words, principal)
    logged(f"principal=ann/admin@{HOME}")
    offers = expect(401, "has no user", dav, "GET /a", "stranger").headers.get_all("WWW-Authenticate", [])
    check(len(offers) == 1 and offers[0].startswith("Basic"), f"a refused client may try a password: {offers}")
    is_user("lena", "LENA", other)
    expect(403, "may only read", dav, "PUT /c", "rm/node1")
    expect(403, "lena (uid 6001) may not change", dav, "PUT /a", "lena")


def der(tag: int, body: bytes) -> bytes:
    return bytes([tag]) + (bytes([len(body)]) if len(body) < 128 else struct.pack(">BH", 0x82, len(body))) + body


def spnego(mechanisms: bytes, token: bytes) -> str:
    first = der(0x30, der(0xa0, der(0x30, mechanisms)) + der(0xa2, der(4, token)))
    return negotiate(der(0x60, der(6, bytes(SPNEGO)) + der(0xa0, first)))


def tokens_of_other_forms() -> None:
    kerberos, microsoft, ntlm = (der(6, bytes.fromhex(oid)) for oid in ("2a864886f712010202", "2a864882f712010202", "2b06010401823702020a"))

    def as_from_windows(size: int) -> str:
        return spnego(microsoft + kerberos + der(6, b"\x2b" * size), context("ann", mech=gssapi.MechType.kerberos).step())
    expect(200, "", dav, "GET /a", Authorization=as_from_windows(47000))
    expect(431, "", dav, "GET /a", Authorization=as_from_windows(50000))
    expect(431, "", dav, "GET /a", Padding="x" * 20000)
    for header, words in ((spnego(ntlm, b"NTLMSSP\0"), "not NTLM"), (spnego(ntlm + kerberos, b"NTLMSSP\0"), "not NTLM"),
                          (negotiate(b"NTLMSSP\0"), "not NTLM"), ("Negotiate ?", "Base64"), (negotiate(b"\x60\x7f"), "invalid"),
                          (negotiate(context("ann").step()[:-9] + bytes(9)), "invalid")):
        expect(401, words, dav, "GET /a", Authorization=header)


def a_cookie_or_a_redirection_signs_in() -> None:
    cookie = expect(200, "", hdfs, "OPTIONS /webhdfs/v1/d?op=MKDIRS", "ann").headers["Set-Cookie"].split(";")[0]
    check(not (share / "d").exists(), "OPTIONS changes nothing")
    expect(200, "/user/ann", other, op("GETHOMEDIRECTORY"), Cookie=f"a=b; hadoop.auth=foreign; {cookie}")
    expect(401, "", hdfs, op("GETHOMEDIRECTORY"), Cookie=cookie.replace("ann", "bob"))
    expect(401, "", dav, "GET /a", Cookie=cookie)
    header = negotiate(context("ann").step())
    url = second_step(expect(307, "", hdfs, op("OPEN", "/a"), Authorization=header))
    expect(200, ADMIN_PASSWORD, hdfs, f"GET {url}", Authorization=header)  # Python's requests repeats the header
    url = second_step(expect(307, "", hdfs, op("CREATE", "/step"), "ann"))
    check(send(other, f"PUT {url}", b"data").status == 201, "the second step needs no ticket")
    for request in ("PUT " + url.replace("/step?", "/a?"), "GET " + url.replace("CREATE", "OPEN"), "DELETE " + url.replace("CREATE", "DELETE")):
        expect(401, "", hdfs, request)


def a_cookie_ends_with_its_ticket() -> None:
    for lifetime, seconds in (("1h", 3600 + 300), ("20h", 36000)):  # the library allows 300 s for the clocks
        began = time.time()
        sh(f"kinit -k -t {realm.home}/clients -l {lifetime} -c {root}/{lifetime} ann")
        cookie = expect(200, "", hdfs, op("GETFILESTATUS"), root / lifetime).headers["Set-Cookie"]
        end = int(re.findall(r"&e=(\d+)", cookie)[0]) / 1000
        check(began - 60 < end - seconds < time.time() + 60, f"a ticket for {lifetime} at {began}: {cookie}")


def yarn_renews_and_cancels() -> None:
    token, spare = (token_of("ann", renewer=f"rm/node2@{HOME}") for _ in range(2))
    is_user("ann", port=other, delegation=token)
    expect(200, "null", hdfs, op("GETDELEGATIONTOKEN", delegation=token))
    forged = base64.urlsafe_b64decode(token + "==").replace(b"ann", b"bob")
    is_denied("does not fit", delegation=base64.b64encode(forged).decode())
    renew, cancel = (op(f"{verb}DELEGATIONTOKEN", token=token) for verb in ("RENEW", "CANCEL"))
    end = expect(200, "", other, renew, "rm/node1").value()
    check(abs(end / 1000 - time.time() - 7 * 86400) < 600, f"a token lasts a week: {end}")
    expect(403, "not the renewer", hdfs, renew, "ann")
    expect(403, "neither", hdfs, cancel, "lena")
    expect(403, "sign in with", hdfs, f"{cancel}&delegation={spare}")
    notes = Path(c.mount, ".cairn-hdfs-canceled")
    (notes / "100").mkdir(parents=True)
    (notes / "100/expired").touch()
    notes.chmod(0o777)
    expect(403, "other users can change", hdfs, cancel, "rm/node1")
    notes.chmod(0o700)
    for _ in range(2):
        expect(200, "", hdfs, cancel, "rm/node1")
    is_denied("InvalidToken: the token was canceled", port=other, delegation=token)
    expect(403, "was canceled", other, renew, "rm/node1")
    is_user("ann", delegation=spare)
    check(os.listdir(notes) == [str(end // 86_400_000)], "expired notes are removed")
    expect(200, "", other, op("CANCELDELEGATIONTOKEN", token=token_of("lena")), "lena")
    links = {tally.name: tally.stat().st_nlink for tally in notes.glob("*/user-*")}
    check(links == {"user-ann": 2, "user-lena": 2}, f"a cancellation counts once, for the token's owner: {links}")


def proxies_act_as_listed_users() -> None:
    is_user("ann", "hive/node1", doas="ann")
    is_user("lena", delegation=token_of("hive/node1", doas="lena"))
    for who, name in (("hive/node1", "bob"), ("hive/node1", "root"), ("hive/node1", "ghost"), ("ann", "bob")):
        is_denied("may not act as", who, doas=name)
    is_denied("may not act as", delegation=token_of("hive/node1"), doas="ann")
    url = second_step(expect(307, "", hdfs, op("CREATE", "/table", doas="ann"), "hive/node1"))
    check(send(hdfs, f"PUT {url}", b"rows").status == 201 and (share / "table").stat().st_uid == 5001, "the file belongs to ann")


def tokens_end_with_their_rules() -> None:
    is_denied("may not act as", port=other, delegation=token_of("hive/node1", doas="ann"))
    cookie = expect(200, "", hdfs, op("GETFILESTATUS"), f"eve@{PARTNER}").headers["Set-Cookie"].split(";")[0]
    expect(403, "no line", other, op("GETFILESTATUS"), Cookie=cookie)
    is_denied("no line", port=other, delegation=token_of(f"eve@{PARTNER}"))
    is_denied("password has changed", port=other, delegation=token_of("ann/root"))


def failures_name_their_cause() -> None:
    cache = realm.cache("ann").read_bytes()
    check(cache[:8] == bytes.fromhex("0504000c00010008"), "the cache begins with the offset of the client's clock")
    (root / "skewed").write_bytes(cache[:8] + struct.pack(">i", 900) + cache[12:])
    is_denied("clocks of the client", root / "skewed")
    logged("Clock skew too great")
    realm.admin("addprinc -randkey host/localhost", f"ktadd -k {keytab} host/localhost")
    expect(401, "no key for this ticket", dav, "GET /a", Authorization=negotiate(context("ann", "host/localhost").step()))
    realm.new_key(root / "next")
    is_denied("lacks the newest version", realm.cache("lena", fresh=True))
    logged("kvno 3 not found")
    (root / "next").replace(keytab)
    is_user("lena", "lena")
    is_denied("old version of the key", "ann")
    keytab.rename(root / "gone")
    expect(503, "cannot check", dav, "GET /a", "lena")
    expect(200, "", dav, "GET /a", Authorization=basic("bob"))
    logged("No such file")
    (root / "gone").rename(keytab)
    is_user("lena", "lena")


def wrong_settings() -> None:
    for value, words in (("", "set gateway.kerberos_keytab"), (f"{realm.home}/clients", "with a key of HTTP/HOST")):
        harness.fails(shlex.join(settings("users", kerberos_keytab=value)), words)
    keytab.chmod(0o644)
    harness.fails(shlex.join(settings("users")), "chmod 600")


with (untyped.Cluster("kerberos", osds=1, replicas=1, osd_size="512MiB") as c, kdc(Path(c.root, "kdc")) as realm,
      slapd(Path(c.root, "slapd")) as ldap):
    os.umask(0o077)
    root, share, keytab = Path(c.root), Path(c.mount, "share"), Path(c.root, "keytab")
    sh(f"mkdir -m 777 {share}")
    (root / "password").write_text(ADMIN_PASSWORD)
    ldap.change(PEOPLE)
    realm.add(*"ann Ann ann/admin ann/root root boss partner stranger lena LENA rm/node1 hive/node1".split())
    realm.add("ann", "eve", realm=PARTNER)
    realm.new_key(keytab)
    changed = (USERS.replace(f"*@{HOME}\n", f"*@{HOME} ignore-case\n").replace("act-as=ann,", "act-as=")
               .replace("kerberos:eve", "#").replace(f"root {PASSWORD}", "root -"))
    with gateway("users") as (dav, hdfs), gateway("users2", changed) as (_, other):
        for test in (curl_signs_in, both_sides_prove_themselves_once, rules_decide_the_user, tokens_of_other_forms,
                     a_cookie_or_a_redirection_signs_in, a_cookie_ends_with_its_ticket, yarn_renews_and_cancels,
                     proxies_act_as_listed_users, tokens_end_with_their_rules, failures_name_their_cause):
            untyped.say(test.__name__)
            test()
    wrong_settings()
