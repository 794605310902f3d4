"""A Linux guest in QEMU, with BusyBox and chosen programs of this machine. It uses KVM if it can.
On some virtual machines /dev/kvm opens, but its guests hang; set CAIRN_ACCEL=tcg there.

Its kernel is an unpacked Debian package:
    apt-get download linux-image-VERSION-cloud-amd64 && dpkg-deb -x linux-image-*.deb KERNEL-DIR
"""
import glob
import os
import re
import shutil

from harness import check, sh
from qemu import Qemu

MODULES = ("virtio_ring", "virtio", "virtio_pci_modern_dev", "virtio_pci_legacy_dev", "virtio_pci", "virtio_blk")
INIT = f"""#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in {" ".join(MODULES)}; do for file in /$module.ko*; do [ ! -f $file ] || insmod $file; done; done
stty -echo
echo "@end 0"
while read -r line; do sh -c "$line" </dev/null; printf '\\n@end %s\\n' $?; done
"""


def boot_options(kernel_dir: str, scratch: str, programs: list[str]) -> list[str]:
    """Builds an initramfs in `scratch`, with the programs in /opt. Returns the options for Guest."""
    root = f"{scratch}/initramfs"
    for directory in ("bin", "dev", "mnt", "opt", "proc", "sys", "tmp"):
        os.makedirs(f"{root}/{directory}")
    for program, directory in (("busybox", "bin"), *((p, "opt") for p in programs)):
        path = shutil.which(program) or program
        shutil.copy(path, f"{root}/{directory}")
        for library in re.findall(r"/\S+", sh(f"ldd {path} || true")):
            os.makedirs(root + os.path.dirname(library), exist_ok=True)
            shutil.copy(library, root + library)
    for module in MODULES:
        for path in glob.glob(f"{kernel_dir}/**/{module}.ko*", recursive=True):
            shutil.copy(path, root)
    with open(f"{root}/init", "w", encoding="ascii") as init:
        init.write(INIT)
    sh("chmod +x init && find . | busybox cpio -o -H newc >../initramfs.cpio", cwd=root)
    kernels = glob.glob(f"{kernel_dir}/boot/vmlinuz-*")
    check(kernels, f"{kernel_dir} has boot/vmlinuz-*")
    return ["-machine", f"accel={os.environ.get('CAIRN_ACCEL', 'kvm:tcg')}",
            "-kernel", kernels[0], "-initrd", f"{root}.cpio", "-serial", "chardev:lines",
            "-append", "console=ttyS0 quiet mitigations=off"]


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
