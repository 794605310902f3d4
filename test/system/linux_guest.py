"""A Linux guest in QEMU, with BusyBox and chosen programs of this machine. It uses KVM if it can.
On some virtual machines /dev/kvm opens, but its guests hang; set CAIRN_ACCEL=tcg there.

Its kernel is an unpacked Debian package:
    apt-get download linux-image-VERSION-cloud-amd64 && dpkg-deb -x linux-image-*.deb KERNEL-DIR
CAIRN_GUEST_ROOT names another system to take the programs from, such as a newer Debian from debootstrap.
"""
import ctypes
import glob
import os
import re
import shutil
from collections.abc import Iterable

from harness import check, eventually, sh
from qemu import Qemu

MODULES = ("virtio_pci", "virtio_blk", "crc32c_generic", "ext4")
NVME_MODULES = ("virtio_net", "crct10dif_generic", "crc64_rocksoft_generic", "nvme_tcp")
TLS_MODULES = ("ctr", "ghash_generic", "gcm", "tls")
SYSTEM = os.environ.get("CAIRN_GUEST_ROOT", "")
INSIDE = f"chroot {SYSTEM}" if SYSTEM else ""
CLONE_NEWNET = 0x40000000
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in /modules/*; do [ ! -f $module ] || insmod $module; done
stty -echo; dmesg -n 1
echo "@end 0"
while read -r line; do sh -c "$line" </dev/null; printf '\\n@end %s\\n' $?; done
"""


def module_files(kernel_dir: str, names: Iterable[str]) -> list[str]:
    """The files of these modules, each after those that it needs. A built-in module has none."""
    paths = {os.path.basename(path).split(".")[0].replace("-", "_"): path
             for path in glob.glob(f"{kernel_dir}/**/*.ko*", recursive=True)}

    def with_needs(name: str) -> list[str]:
        path = paths.get(name.replace("-", "_"))
        needs = sh(["modinfo", "--field=depends", path]).strip().split(",") if path else []
        return [*(file for need in needs for file in with_needs(need)), path] if path else []
    return list(dict.fromkeys(file for name in names for file in with_needs(name)))


def program_path(name: str) -> str:
    """The path of a program in the system that supplies the guest; empty if it has none."""
    return sh(f"{INSIDE} sh -c 'command -v {name} || true'").strip()


def private_network() -> list[str]:
    """Moves this process into a network of its own, in which it is 192.0.2.1. Returns the options for Guest."""
    check(ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0, "this process gets its own network")
    sh("ip link set lo up && ip tuntap add tap0 mode tap && ip address add 192.0.2.1/24 dev tap0 && ip link set tap0 up")
    return ["-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net,romfile="]


def boot_options(kernel_dir: str, scratch: str, programs: list[str], modules: Iterable[str] = ()) -> list[str]:
    """Builds an initramfs in `scratch`, with the programs in /opt. Returns the options for Guest."""
    root = f"{scratch}/initramfs"
    for directory in ("bin", "dev", "mnt", "modules", "opt", "proc", "sys", "tmp"):
        os.makedirs(f"{root}/{directory}")
    for program, directory in (("busybox", "bin"), *((p, "opt") for p in programs)):
        path = program_path(program)
        check(path, f"the program {program} is installed")
        shutil.copy(SYSTEM + path, f"{root}/{directory}")
        for library in re.findall(r"/\S+", sh(f"{INSIDE} ldd {path} || true")):
            # The guest has no ld.so.conf, so it would not find a library of another compiler in its own place.
            place = root + (os.path.dirname(library) if "/ld-" in library else "/lib")
            os.makedirs(place, exist_ok=True)
            shutil.copy(SYSTEM + library, place)
    for number, path in enumerate(module_files(kernel_dir, (*MODULES, *modules))):
        shutil.copy(path, f"{root}/modules/{number:03}-{os.path.basename(path)}")
    with open(f"{root}/init", "w", encoding="ascii") as init:
        init.write(INIT)
    sh("chmod +x init && find . | busybox cpio -o -H newc >../initramfs.cpio", cwd=root)
    kernels = glob.glob(f"{kernel_dir}/boot/vmlinuz-*")
    check(kernels, f"{kernel_dir} has boot/vmlinuz-*")
    # If QEMU 7.2 emulates two CPUs in two threads, Linux can panic ("Oops: int3") when it patches its own code.
    accelerators = os.environ.get("CAIRN_ACCEL", "kvm:tcg").replace("tcg", "tcg,thread=single").split(":")
    return [*(word for one in accelerators for word in ("-accel", one)),
            "-kernel", kernels[0], "-initrd", f"{root}.cpio", "-serial", "chardev:lines",
            "-no-reboot", "-append", "console=ttyS0 quiet mitigations=off panic=-1"]  # a panic ends QEMU, so it is shown


class Guest(Qemu):
    def __init__(self, options: list[str]) -> None:
        super().__init__(768, options)
        if "-incoming" not in options:
            self.output("booting")

    def output(self, what: str) -> str:
        said = ""
        while not (line := self.lines.readline()).startswith("@end "):
            check(line, f"the guest runs: {what}\n{said}{self.stderr()}")
            said += line
        check(line.split()[1] == "0", f"{what}: {line}{said}")
        return said.strip()

    def run(self, command: str) -> str:
        """Runs one line in the guest's shell, and returns its output."""
        print(command, file=self.lines, flush=True)
        return self.output(command)

    def connect_nvme(self, printed: str, secret: str = "", key: str = "") -> None:
        """Runs the line that `cairn volume export --nvme` has printed. Needs private_network() and NVME_MODULES."""
        line = printed.splitlines()[1].removeprefix("Linux: ").replace("=SECRET", "=" + secret).replace("=KEY", "=" + key)
        self.run("ifconfig eth0 192.0.2.2 up && mkdir -p /etc/nvme && cat /proc/sys/kernel/random/uuid >/etc/nvme/hostid")
        if key:
            self.run("printf '[debug]\\nloglevel=0\\n' >/etc/tlshd.conf; /opt/tlshd -s -c /etc/tlshd.conf >/tmp/tlshd.log 2>&1 &")
            eventually(lambda: self.run("awk '$2 == 16 && $3 != 0' /proc/net/netlink"), "tlshd has its socket to the kernel")
        self.run(f"echo nqn.2014-08.org.nvmexpress:uuid:$(cat /etc/nvme/hostid) >/etc/nvme/hostnqn; /opt/{line}")
        eventually(lambda: self.run("ls /dev | grep nvme0n1 || true"), "the disk appears")
