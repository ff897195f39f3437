"""The kernel's own filesystem on a loop device, which lies on volatile_disk.c."""

import ctypes
import fcntl
import os
import queue
import subprocess
import threading
import uuid

from nodes import ROOT, wait_until

PATIENCE = 180  # seconds, for anything on such a disk
EXT4, EXT4_OPTIONS = "mkfs.ext4 -qF -b 4096", "errors=remount-ro"
FILESYSTEMS = {  # name: type, mkfs, mount options
    "ext4": ("ext4", EXT4, EXT4_OPTIONS),
    "ext4-default": ("ext4", "mkfs.ext4 -qF", EXT4_OPTIONS),  # has blocks of 1 KiB on a disk of under 512 MiB
    "ext4-writeback": ("ext4", EXT4, EXT4_OPTIONS + ",data=writeback,noauto_da_alloc"),
    "ext4-journal": ("ext4", EXT4, EXT4_OPTIONS + ",data=journal"),
    "ext4-fastcommit": ("ext4", EXT4 + " -O fast_commit", EXT4_OPTIONS),
    "ext4-nojournal": ("ext4", EXT4 + " -O ^has_journal", EXT4_OPTIONS),  # e2fsck runs after each cut
    "ext4-fscrypt": ("ext4", EXT4 + " -O encrypt", EXT4_OPTIONS),  # docs/operate/ENCRYPTION.md has the steps
    "overlay": ("ext4", EXT4, EXT4_OPTIONS),  # as a container without a volume has it
    "xfs": ("xfs", "mkfs.xfs -qf", "nouuid"),
    "xfs-64k": ("xfs", "mkfs.xfs -qf -b size=65536", "nouuid"),  # needs Linux 6.12
    "btrfs": ("btrfs", "mkfs.btrfs -qf", ""),
    "btrfs-nocow": ("btrfs", "mkfs.btrfs -qf", "nodatacow"),
    "btrfs-zstd": ("btrfs", "mkfs.btrfs -qf", "compress=zstd:1"),
}
DISK_PROGRAM = os.path.join(ROOT, "build/tests/power/real/volatile_disk")
UUID_MARK = b"<own-fs>"  # that program tears no block that has it
CLONE_NEWNS, MS_BIND, MS_REC_PRIVATE, MNT_DETACH, BLKFLSBUF, SYNC_FILE_RANGE_WRITE = 0x20000, 0x1000, 0x44000, 2, 0x1261, 2

libc = ctypes.CDLL(None, use_errno=True)


def must(result, what):
    if result != 0:
        raise OSError(ctypes.get_errno(), f"{what}: {os.strerror(ctypes.get_errno())}")


def hide_mounts():
    """So that no mount outlives this process and its children."""
    must(libc.unshare(CLONE_NEWNS), "a mount namespace")
    must(libc.mount(None, b"/", None, MS_REC_PRIVATE, None), "private mounts")


def write_out(path, offset, size):
    fd = os.open(path, os.O_RDONLY)
    libc.sync_file_range(fd, ctypes.c_long(offset), ctypes.c_long(size), SYNC_FILE_RANGE_WRITE)
    os.close(fd)


class Filesystem:
    def __init__(self, directory, name, size, atom):
        self.name, self.file, self.root = name, directory + "/disk", directory + "/mnt"
        self.loop, self.mounts = None, 0
        self.answers, self.is_cut = queue.Queue(), threading.Event()
        self.unflushed = self.kept = 0  # atoms, at the last cut
        os.mknod(self.file)
        os.mkdir(self.root)
        command = [DISK_PROGRAM, self.file, str(size), str(atom)]
        self.process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        threading.Thread(target=self.listen, daemon=True).start()

    def format(self, sector):
        wait_until(lambda: os.path.getsize(self.file) or self.process.poll() is not None, "the disk", PATIENCE)
        assert self.process.poll() is None, "FUSE is not available"
        self.loop = subprocess.check_output(["losetup", "-f", "--show", "-b", str(sector), self.file], text=True).strip()
        with open(f"/sys/block/{os.path.basename(self.loop)}/queue/write_cache", encoding="ascii") as f:
            assert "back" in f.read(), "the loop device passes no flushes"
        kind, mkfs, _ = FILESYSTEMS[self.name]
        marked = uuid.UUID(bytes=UUID_MARK + os.urandom(8))
        mkfs += f" -m uuid={marked}" if kind == "xfs" else f" -U {marked}"
        made = subprocess.run([*mkfs.split(), self.loop], capture_output=True, text=True, timeout=PATIENCE)
        assert made.returncode == 0, made.stderr
        self.mount()

    def listen(self):
        for word, *numbers in map(str.split, self.process.stdout):
            if word == "cut":
                self.unflushed, self.kept = map(int, numbers)
                self.is_cut.set()
            else:
                self.answers.put(int(numbers[0]))

    def tell(self, word, first=0, second=0, third=0):
        """An order of volatile_disk.c. Returns how many writes have failed so far."""
        print(word, first, second, third, file=self.process.stdin, flush=True)
        return self.answers.get(timeout=PATIENCE)

    def mount_one(self, source, kind, options, flags=0):
        must(libc.mount(source.encode(), self.root.encode(), kind.encode(), flags, options.encode()), "mount")
        self.mounts += 1

    def mount(self):
        kind, _, options = FILESYSTEMS[self.name]
        self.mount_one(self.loop, kind, options)
        if self.name == "overlay":
            layers = {name: f"{self.root}/{name}" for name in ("lowerdir", "upperdir", "workdir")}
            for path in layers.values():
                os.makedirs(path, exist_ok=True)
            self.mount_one("overlay", "overlay", ",".join(map("=".join, layers.items())))
        if self.name == "ext4-fscrypt":
            self.mount_one(self.unlock(), "none", "", MS_BIND)

    def fscrypt(self, *words):
        places = {"FSCRYPT_CONF": self.file + ".conf", "FSCRYPT_ROOT_MNT": self.root}
        subprocess.run(["fscrypt", *words, "--quiet"], env=os.environ | places, stdin=subprocess.DEVNULL, check=True, timeout=PATIENCE)

    def unlock(self):
        """Returns the encrypted directory, which the first call makes. The kernel forgets its key at each unmount."""
        path, key = self.root + "/encrypted", self.file + ".key"
        if not os.path.exists(key):
            with open(key, "wb") as f:
                f.write(os.urandom(32))
            os.mkdir(path)
            self.fscrypt("setup", "--time=1ms")
            self.fscrypt("encrypt", path, "--source=raw_key", "--name=holdfast", f"--key={key}", "--skip-unlock")
            self.sync()
        self.fscrypt("unlock", path, f"--key={key}")
        return path

    def unmount(self):
        while self.mounts:
            wait_until(lambda: libc.umount2(self.root.encode(), 0) == 0, "umount", PATIENCE)
            self.mounts -= 1

    def sync(self):
        fd = os.open(self.root, os.O_RDONLY)
        libc.syncfs(fd)
        os.close(fd)

    def reboot(self):
        """After `off`. The page cache is lost, and the filesystem replays its journal."""
        self.unmount()
        with open(self.loop, "rb") as device:
            fcntl.ioctl(device, BLKFLSBUF)
        self.tell("on")
        self.is_cut.clear()
        if self.name == "ext4-nojournal":
            assert subprocess.run(["e2fsck", "-fy", self.loop], capture_output=True, timeout=PATIENCE).returncode < 4, "e2fsck has failed"
        self.mount()

    def close(self):
        """After `off`, or before format()."""
        self.unmount()
        if self.loop:
            subprocess.run(["losetup", "-d", self.loop], check=True, timeout=PATIENCE)
        libc.umount2(self.file.encode(), MNT_DETACH)
        self.process.stdin.close()
        self.process.wait(PATIENCE)
