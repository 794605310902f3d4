#!/usr/bin/env python3
"""One cluster file gives encrypted disks, SFTP, Kerberos and S3 with TLS on two hosts, metrics and smartmontools.

This takes minutes, so tools/check leaves it out. Run it like a test: test/system/deploy_services.py build
"""
# mypy: allow-untyped-calls
import atexit
import hashlib
import json
import subprocess

from booted_hosts import PACKAGES, BootedHosts, make_packages, put, stanza
from harness import BUILD, check, eventually, say, sh
from kerberos_server import HOME, SERVICE, kdc
from test_deploy import SETTINGS, WRITER, Site, scrape

FILE = SETTINGS.replace("poll =", 'disk_key = { copy = "disk.key" }\npoll =') + """\
[gateway]
s3_root = "/services/s3"
s3_listen = "0.0.0.0:7712"
s3_keys = { copy = "s3-keys" }
s3_certificate = { copy = "s3.crt" }
s3_private_key = { copy = "s3.key" }
sftp_root = "/services/sftp"
sftp_listen = "0.0.0.0:7716"
sftp_users = { copy = "sftp-users" }
sftp_host_key = { copy = "sftp-key" }
[hosts.a]
roles = ["mds"]
disks = [{ data = "/srv/a" }]
[hosts.b]
roles = ["web", "gateway"]
disks = [{ data = "/srv/b" }]
[hosts.c]
disks = [{ data = "/srv/c", smart = "" }]
[hosts.d]
roles = ["gateway"]
mount = "/mnt/my-files"
"""
FIRST, SECOND = "SECRET-0123456789-1", "SECRET-0123456789-2"
# It comes before /usr/bin/cairn in the agent's PATH.
OLD_RELEASE = """\
#!/bin/sh
case "$*" in *client.metrics_listen*) set -- mount --set client.other= / /dev/null ;; esac
exec /usr/bin/cairn "$@"
"""


def apply(site: Site, code: int = 0) -> str:
    told = site.deploy("apply", "--yes", code=code)
    check(not any(word in told for word in ("SECRET", "cairndisk1:", "PRIVATE KEY")), "no secret is shown")
    if code == 0:
        site.deploy("plan")
    return told


def write_keys(site: Site, secret: str) -> None:
    put(site.hosts.root / "s3-keys",
        f"\ufeff[default]\r\naws_access_key_id = admin\r\naws_secret_access_key = {secret}\r\n")


def certify(site: Site, key: str = "s3.key") -> None:
    sh(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=s3", "-out", "s3.crt", "-keyout", key,
        "-addext", "subjectAltName=DNS:b,DNS:d"], cwd=site.hosts.root)
    put(site.hosts.path("c", "srv/s3.crt"), (site.hosts.root / "s3.crt").read_text())


def s3(site: Site, secret: str, request: str) -> str:
    return site.hosts.run("c", f"curl -sS --cacert /srv/s3.crt --aws-sigv4 aws:amz:us-east-1:s3 -u admin:{secret} "
                               f"-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' {request}")


def serves(site: Site, secret: str) -> list[bool]:
    return [s3(site, secret, f"https://{host}:7712/photos/cat") == "whiskers" for host in "bd"]


def admit_to_sftp(site: Site, user: str) -> None:
    """One key serves as the host key and as the user's key."""
    key = site.hosts.root / "sftp-key"
    if not key.exists():
        sh(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key])
    public = key.with_suffix(".pub").read_text()
    put(site.hosts.root / "sftp-users", f"{user} - root\n{user} {public}")
    put(site.hosts.path("c", "srv/known"), f"* {public}")
    sh(["install", "-m600", key, site.hosts.path("c", "srv/id")])


def copy_over_sftp(site: Site, user: str) -> None:
    scp = f"scp -B -F none -P 7716 -i /srv/id -oUserKnownHostsFile=/srv/known -oUser={user}"
    site.hosts.run("c", f"cd /srv && {scp} known b:{user} && {scp} d:{user} back && cmp known back")


def gateways(site: Site) -> list[str]:
    return [site.hosts.run(host, "systemctl show -p InvocationID cairn-gateway") for host in "bd"]


def offer_smartmontools(hosts: BootedHosts, host: str) -> None:
    tree, package = hosts.path(host, "srv/tree"), hosts.path(host, "srv/smart.deb")
    put(tree / "DEBIAN/control", stanza("smartmontools", "1"))
    sh(["install", "-D", "/bin/true", tree / "usr/sbin/smartctl"])
    sh(["dpkg-deb", "--build", tree, package])
    put(hosts.path(host, "srv/Packages"), stanza("smartmontools", "1") + "Filename: ./smart.deb\n"
        f"Size: {package.stat().st_size}\nSHA256: {hashlib.sha256(package.read_bytes()).hexdigest()}\n")
    put(hosts.path(host, "etc/apt/sources.list"), "deb [trusted=yes] file:/srv ./\n")


def create(site: Site) -> None:
    hosts = site.hosts
    check("disk.key: No such file" in apply(site, 1), "a missing file is named")
    sh([f"{BUILD}/tools/cairn", "key", "new", "--disk", hosts.root / "disk.key"])
    write_keys(site, FIRST)
    certify(site)
    admit_to_sftp(site, "ann")
    unshared = Site(hosts, site.text.replace('{ copy = "s3-keys" }', '"/var/lib/cairn/gateway/keys"'))
    check("d will create its own s3_keys" in unshared.deploy("plan", code=3), "differing keys get a warning")
    for host in "abc":
        hosts.run(host, "rm -f /usr/sbin/smartctl")
    offer_smartmontools(hosts, "a")
    told = apply(site)
    hosts.run("a", "test -x /usr/sbin/smartctl")
    check([host for host in "abcd" if f"{host} has no SMART" in told] == ["b"], "a missing package only warns")
    check("same disk as /srv/a" in told, "a key beside its data gets a warning")
    s3(site, FIRST, "-X PUT https://b:7712/photos")
    s3(site, FIRST, "-X PUT -d whiskers https://d:7712/photos/cat")
    check(all(serves(site, FIRST)), "both gateways accept the key")
    copy_over_sftp(site, "ann")
    hosts.run("a", "grep -rq whiskers /srv/a; test $? = 1")
    check(hosts.run("b", "stat -c%U:%a /etc/cairn/copies/*").split() == ["cairn:600"] * 6, "the copies are private")
    web = "/proc/$(systemctl show --value -p MainPID cairn-web)/root"
    check(not hosts.run("b", f"ls {web}/etc/cairn/copies"), "the web page cannot see them")
    hosts.run("b", "! grep fuse.cairn /proc/mounts")


def renew(site: Site) -> None:
    before = gateways(site)
    write_keys(site, "SECRET")
    check("16 bytes or more" in apply(site, 1) and all(serves(site, FIRST)), "invalid keys are refused")
    write_keys(site, FIRST)
    site.deploy("plan")
    write_keys(site, "SECRET")
    with subprocess.Popen(site.command("apply", "--yes"), stdout=subprocess.DEVNULL) as killed:
        copy = site.hosts.path("b", "etc/cairn/copies/gateway.s3_keys")
        eventually(lambda: FIRST not in copy.read_text() or killed.poll() is not None, "the keys are written", 60)
        killed.kill()
    for host in "abcd":
        site.hosts.run(host, "flock /run/cairn-deploy.lock true")  # its last call has ended
    check("cairn-deploy: b: " in apply(site, 1), "an interrupted check is repeated")
    write_keys(site, SECOND)
    certify(site, "other.key")
    check("s3.crt cannot be used with" in apply(site, 1), "a certificate needs its own key")
    certify(site)
    admit_to_sftp(site, "bob")
    apply(site)
    copy_over_sftp(site, "bob")
    check(all(serves(site, SECOND)) and not any(serves(site, FIRST)), "the new key and certificate are in use")
    check(gateways(site) == before, "no gateway has restarted")


def kerberos(site: Site) -> None:
    hosts, keytab = site.hosts, site.hosts.root / "keytab"
    put(hosts.root / "dav-users", f"ann - 5001:5001\nkerberos:*@{HOME}\n")
    site.change("[gateway]", '[gateway]\ndav_root = "/services/dav"\ndav_users = { copy = "dav-users" }\n'
                             'kerberos_keytab = { copy = "keytab" }')
    hosts.run("d", "ln -s /srv /mnt/my-files/link")
    with kdc(hosts.root / "kdc") as realm:
        def signs_in() -> None:
            """With a ticket for the newest key. The host cannot reach the KDC."""
            cache = realm.cache("ann", fresh=True)
            sh(["kvno", "-c", cache, SERVICE])
            sh(["cp", cache, realm.home / "conf", hosts.path("b", "srv")])
            hosts.run("b", f"KRB5_CONFIG=/srv/conf KRB5CCNAME=/srv/{cache.name} "
                           "curl -4sS --fail-with-body --negotiate -u : -X PROPFIND -H Depth:0 http://localhost:7713/")

        realm.add("ann")
        keytab.write_text("text")
        check("is no keytab" in apply(site, 1), "another file is refused")
        keytab.unlink()
        realm.new_key(keytab)
        linked = Site(hosts, site.text.replace("/services/dav", "/link/dav"))
        told = subprocess.run(linked.command("apply", "--yes"), capture_output=True, text=True, check=False).stdout
        check("/link/dav leads through a symbolic link" in told and not hosts.path("b", "srv/dav").exists(),
              f"no directory is created behind a link: {told}")
        apply(site)
        signs_in()
        before = gateways(site)
        realm.new_key(keytab)
        apply(site)
        signs_in()
        check(gateways(site) == before, "a new keytab needs no restart")


def rotate(site: Site) -> None:
    key, before = site.hosts.root / "disk.key", gateways(site)
    sh([f"{BUILD}/tools/cairn", "key", "rotate", key])
    both = key.read_text()
    newest = next(line for line in both.splitlines() if line.startswith("cairndisk1:"))
    key.write_text(newest)
    check("lacks the first key" in apply(site, 1), "the key in use is not overwritten")
    key.write_text(both.replace(newest, newest[:-1]))
    check("is damaged" in apply(site, 1), "a damaged key is refused")
    key.write_text(both)
    site.refuses('disk_key = { copy = "disk.key" }', "", "cannot be turned off")

    # The server rewrites its data with the new key, and then fails once.
    put(site.hosts.path("a", "srv/fail.conf"), "[Service]\nExecStartPost=+sh -c '! rm /srv/fail.conf'\n")
    site.hosts.run("a", "install -Dm644 -t /etc/systemd/system/cairn-mds.service.d /srv/fail.conf")
    site.hosts.run("a", "systemctl daemon-reload")
    check("previous settings again" in apply(site, 1), "the server can still open its data")

    # This OSD gets the new key, but does not start with it.
    site.hosts.run("c", "systemctl stop cairn-osd@0 && chmod 0 /srv/c")
    check("cairn-osd@0.service does not start" in apply(site, 1), "the rotation ends early")
    site.hosts.run("c", "systemctl stop cairn-osd@0 && chmod 700 /srv/c")
    (site.hosts.root / "newest.key").write_text(newest)
    site.refuses('"/srv/c"', '"/srv/c", disk_key = { copy = "newest.key" }', "may need all keys")
    apply(site)
    key.write_text(newest)
    check("keep a backup" in apply(site), "a dropped key gets a warning")
    check(all(serves(site, SECOND)) and gateways(site) == before, "the new key alone opens the data")


def add_metrics(site: Site) -> None:
    hosts = site.hosts
    check("metrics = true" in site.deploy("targets", code=1), "metrics are private by default")
    site.text = "metrics = true\n" + site.text
    put(hosts.path("d", "srv/old"), OLD_RELEASE)
    hosts.run("d", "install /srv/old /usr/sbin/cairn")
    hosts.run("b", "systemd-run --unit firewalld --remain-after-exit true")
    told = apply(site)
    check("clients: 7712, 7716\n  for Prometheus only: 7711, 7900\n" in told, "the warning names the public ports")
    check("reload" not in told and "is left out" in site.deploy("targets"), "an old mount is left alone")
    hosts.run("d", "rm /usr/sbin/cairn")
    check("[1/1] d: reload" in apply(site), "a new one is reloaded")
    check(scrape(site) == {"mds": 1, "osd": 3, "mount": 1, "gateway": 2}, "all targets answer")
    check(json.loads(site.deploy("targets", "--name", "lab"))[0]["labels"]["cluster"] == "lab", "they have the name")


def main() -> None:
    hosts = BootedHosts("deploy-services", list("abcd"))
    make_packages(hosts.root / "packages", "first", (*PACKAGES, "cairn-gateway"))
    site = Site(hosts, FILE)
    create(site)
    put(hosts.path("d", "srv/writer"), WRITER)
    writer = subprocess.Popen(hosts.ssh("d", "python3 /srv/writer"), stdout=subprocess.PIPE, text=True)
    atexit.register(writer.kill)
    renew(site)
    kerberos(site)
    rotate(site)
    add_metrics(site)
    hosts.path("d", "srv/end").touch()
    writer.communicate(timeout=60)
    check(writer.returncode == 0, "the writer saw no error")
    site.change('roles = ["gateway"]\n', "")
    apply(site)
    check(not hosts.run("d", "ls /etc/cairn/copies"), "a former gateway keeps no secret")
    (hosts.root / "disk.key").unlink()
    site.deploy("stop", "--yes")
    say("ok")


if __name__ == "__main__":
    main()
