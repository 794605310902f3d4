"""Creates directories in Cairn, through a temporary mount on a host."""
from .host import KEY, Host

# It also unmounts after a lost connection. Arguments: the servers, and then pairs of a path and its owner.
# mkdir would follow a link, also to the host's own files.
SCRIPT = f"""\
set -e
place=$(mktemp -d /run/cairn-deploy.XXXXXX)
trap 'cd /; umount -q "$place" || true; rmdir "$place"' EXIT
cairn mount --config /dev/null --set client.key={KEY} --log /dev/null "$1" "$place"
shift
code=0
while test $# != 0; do
  if test "$(realpath -m "$place$1")" != "$place$1"; then
    echo "$1 leads through a symbolic link" >&2
    code=1
  elif ! test -d "$place$1"; then
    mkdir -p "$place$1"
    test -z "$2" || {{ chown "$2" "$place$1"; chmod 770 "$place$1"; }}
  fi
  shift 2
done
exit $code
"""


def make(host: Host, servers: str, owners: dict[str, str]) -> str:
    """`owners` has "UID:GID" for each path, or "" for root and the mode 755. Returns a complaint, or ""."""
    return host.attempt("sh", "-c", SCRIPT, "sh", servers, *(word for pair in owners.items() for word in pair)).complaint
