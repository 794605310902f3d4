"""The files with which Samba serves the shares of a floating address.

Samba has no lasting state. Each start builds its accounts from these files, and the SIDs follow from the ids.
"""
from .address_spec import AddressSpec
from .md4 import md4
from .share_spec import ALL_USERS, ALL_USERS_GID, NOBODY, Accounts, ShareSpec, UserSpec
from .steps import Failure

# Stored ACLs contain it, so it must never change. All clusters have it, so ACLs stay valid in a copy or a mirror.
SID = "S-1-5-21-1130457458-1851880307-1835168098"
PASSWORDS = "smbpasswd"
FILES = ("samba.sh", "samba", "passwd", "group", PASSWORDS)
MAX_PASSWORD = 127
# Process 1 of new namespaces for mounts and processes. At the end of its input, it kills all of Samba, and prints a line.
# Samba gets its own /run and /var/log, and its own files on top of /etc. So it meets neither the accounts nor the Samba
# of the host.
# Arguments: the directory of the address's files, and the one in /run.
START = f"""\
set -e
test $$ = 1
trap 'set +e; kill -KILL -1 2>/dev/null; echo killed' EXIT
mkdir -p "$2/samba"
mount -n -t tmpfs -o mode=755 tmpfs "$2/samba"
cd "$2/samba"
mkdir -p cairn etc/samba log/samba samba
mount -n --no-canonicalize --bind "$2/cairn" cairn
cp "$1/passwd" "$1/group" etc
cp "$1/samba" etc/samba/smb.conf
install -m 600 "$1/{PASSWORDS}" samba
printf '%s: files\\n' passwd group hosts >etc/nsswitch.conf
mount -n --rbind "$2/samba" /run
mount -n -t overlay -o lowerdir=/run/etc:/etc overlay /etc
mount -n --bind /run/log /var/log
cd /
net setlocalsid {SID}
# 513 is the RID of each user's primary group. Without a gid for it, Samba drops that group's rights from new files.
net groupmap add rid=513 unixgroup={ALL_USERS} >/dev/null
trap exit TERM
exec 3<&0
{{ read -r end <&3 || kill $$; }} &
smbd --foreground --debug-stdout >&2 &
wait $!
"""
# Beyond the example of cairn-shares(7):
# - With the backend smbpasswd, a user's SID follows from the uid, not from the order in which users were added.
# - With "sync always", a write is durable when it is acknowledged. Linux reopens its files after a takeover, and would
#   not notice that earlier writes are lost. Samba does not apply this setting to a server-side copy.
# - A password that a client has changed would be lost in a takeover, so the script refuses each change.
# - Debian's Samba would also serve the host's own directories that `net usershare` has shared.
SERVER = """\
[global]
server role = standalone server
netbios name = {name}
disable netbios = yes
load printers = no
disable spoolss = yes
interfaces = {address}
bind interfaces only = yes
smb ports = 445
server multi channel support = no
passdb backend = smbpasswd:/run/samba/{passwords}
check password script = /bin/false
restrict anonymous = 2
usershare max shares = 0
private dir = /run/samba
lock directory = /run/samba
state directory = /run/samba
cache directory = /run/samba
sync always = yes
create mask = 0775
directory mask = 0775
vfs objects = fruit streams_xattr acl_xattr shadow_copy2
map acl inherit = yes
fruit:metadata = stream
fruit:resource = file
shadow:snapdir = .snap
shadow:snapdirseverywhere = yes
oplocks = no
"""
SHARE = """\
[{name}]
path = /run/cairn{path}
valid users = {users}
write list = {writers}
"""


def share_text(share: ShareSpec) -> str:
    return SHARE.format(name=share.name, path=share.path.rstrip("/"), users=" ".join(sorted(share.writers + share.readers)),
                        writers=" ".join(sorted(share.writers)))


def files(wanted: AddressSpec, accounts: Accounts) -> dict[str, str]:
    """By their names."""
    server = SERVER.format(name=f"cairn-{wanted.name}"[:15].upper(), address=wanted.address, passwords=PASSWORDS)
    users = [("root", 0, 0), ("nobody", NOBODY, NOBODY), *((u.name, u.uid, ALL_USERS_GID) for u in accounts.users.values())]
    groups = {"root": 0, "nogroup": NOBODY, ALL_USERS: ALL_USERS_GID} | accounts.groups
    return {"samba.sh": START, "samba": server + "".join(map(share_text, wanted.shares)),
            "passwd": "".join(f"{name}:*:{uid}:{gid}::/:/bin/false\n" for name, uid, gid in users),
            "group": "".join(f"{name}:*:{gid}:{','.join(accounts.members(name))}\n" for name, gid in groups.items())}


def password_line(user: UserSpec) -> str:
    """See smbpasswd(5). The flag X means that the password never expires."""
    password = user.password.text.removesuffix("\n")
    if "\n" in password or len(password) > MAX_PASSWORD:
        raise Failure(f"[smb_users.{user.name}]: {user.password.source} must have one line, with a password of at most "
                      f"{MAX_PASSWORD} characters; correct that file")
    return f"{user.name}:{user.uid}:{'X' * 32}:{md4(password.encode('utf-16-le')).hex().upper()}:[UX         ]:LCT-00000001:\n"


def passwords(accounts: Accounts) -> str:
    """Reads the users' files. The hashes are as secret as the passwords."""
    return "".join(map(password_line, accounts.users.values()))


def owner_of(share: ShareSpec, accounts: Accounts) -> str:
    """For a new directory. Only its owner can give it a first Windows ACL."""
    return f"{accounts.users[(share.writers + share.readers)[0]].uid}:{ALL_USERS_GID}"
