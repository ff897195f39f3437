"""failing_device.py IMAGE ORDER MOUNTPOINT: serves IMAGE as MOUNTPOINT/device, for a loop device to lie on.

The file ORDER holds a regular expression. The first write with a block that matches fails and changes nothing, and ORDER is removed.
"""

import errno
import os
import re
import stat
import sys

import fusepy


class Device(fusepy.Operations):
    def __init__(self, image, order):
        self.image, self.order = os.open(image, os.O_RDWR), order

    def getattr(self, path, fh=None):
        if path == "/":
            return {"st_mode": stat.S_IFDIR | 0o700}
        if path != "/device":
            raise fusepy.FuseOSError(errno.ENOENT)
        return {"st_mode": stat.S_IFREG | 0o600, "st_size": os.fstat(self.image).st_size}

    def read(self, path, size, offset, fh):
        return os.pread(self.image, size, offset)

    def is_due(self, data):
        try:
            with open(self.order, "rb") as f:
                wanted = re.compile(f.read(), re.DOTALL)
        except FileNotFoundError:
            return False
        return any(wanted.match(data[at:at + 4096]) for at in range(0, len(data), 4096))

    def write(self, path, data, offset, fh):
        if self.is_due(data):
            os.unlink(self.order)
            raise fusepy.FuseOSError(errno.EIO)
        return os.pwrite(self.image, data, offset)


if __name__ == "__main__":
    fusepy.FUSE(Device(*sys.argv[1:3]), sys.argv[3], foreground=True, nothreads=True, direct_io=True, big_writes=True)
