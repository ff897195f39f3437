"""Reads backup files (worker/kv/image/image.h), independently of the code that writes them.

    b = read_backup(data)       Damaged where frames, order or checksums are not right
    b.revision, b.keys          {key: Record}, the state as of that revision
    check_backup(b, history)    against what clients of holdfast-load were told
"""

import collections
import ctypes
import struct

FORMAT = 1
FORMAT_LEVEL = 2  # of a state above feature level 0: its head says the level
FORMAT_REVISION = 3  # from feature level 2 on: and the revision
HEAD, RECORD, END = 1, 2, 3
META = 0
KEYS = 1  # the table of keys (worker/kv/table/table.h)
SETTINGS = 3

Record = collections.namedtuple("Record", "create modify version content_type value")


class Damaged(Exception):
    pass


def demand(holds, what):
    if not holds:
        raise Damaged(what)


def crc_table():
    """CRC-32C, reflected."""
    table = []
    for i in range(256):
        for _ in range(8):
            i = i >> 1 ^ (0x82F63B78 if i & 1 else 0)
        table.append(i)
    return table


TABLE = crc_table()


def crc32c(crc, data):
    table = TABLE
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc = table[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


class Hash(ctypes.Structure):
    _fields_ = [("low", ctypes.c_uint64), ("high", ctypes.c_uint64)]


def without_author(record):
    """The byline is the first attribute, and has the name after six bytes."""
    at = 1
    for _ in range(5):
        at = next((i + 1 for i in range(at, len(record)) if record[i] < 0x80), len(record))
    if record[at : at + 1] != b"\4":
        return record
    r = Reader(record[at + 1 :])
    return record[: at + 1] + b"\6" + r.raw(r.varied())[:6] + r.raw(r.left())


def hash_record(table, key, record):
    """What a record adds to the hash of a state (worker/kv/hash.h)."""
    record = without_author(record) if table == KEYS else record
    data = struct.pack("<BI", table, len(key)) + key + record
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_128bits
    xxh3.restype = Hash
    found = xxh3(data, ctypes.c_size_t(len(data)))
    return found.high << 64 | found.low


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def left(self):
        return len(self.data) - self.at

    def raw(self, size):
        demand(size <= self.left(), "a field is longer than what is there")
        self.at += size
        return self.data[self.at - size : self.at]

    def number(self, form):
        return struct.unpack("<" + form, self.raw(struct.calcsize("<" + form)))[0]

    def bytes(self):
        return self.raw(self.number("I"))

    def varied(self):
        """A number with 7 bits per byte, the lowest first."""
        value, shift = 0, 0
        while True:
            byte = self.number("B")
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value


def read_record(data):
    """A record of the table of keys (worker/kv/record.h)."""
    r = Reader(data)
    demand(r.number("B") == 1, "the format of a record")
    create, modify, version, lease, flags = (r.varied() for _ in range(5))
    demand(lease == flags == 0, "a record with a lease or flags")
    content_type = b""
    while (tag := r.number("B")) != 0:
        value = r.raw(r.varied())
        if tag == 1:
            content_type = value
    return Record(create, modify, version, content_type, r.raw(r.left()))


class Backup:
    def __init__(self):
        self.cluster = self.term = self.index = self.revision = self.time_ms = self.tokens = self.hash = self.level = None
        self.tables = collections.defaultdict(dict)  # number -> {key: bytes of the record}
        self.keys = {}
        self.records = self.bytes = 0
        self.last = (0, b"")  # table and key
        self.ended = False

    def status_hash(self):
        """The hash that /v1/status shows for this state, which covers the revision too."""
        total = self.hash + hash_record(META, b"revision", struct.pack("<Q", self.revision))
        return f"{total % 2**128:032x}"

    def take_head(self, r):
        demand(self.index is None, "a second head")
        form = r.number("B")
        demand(form in (FORMAT, FORMAT_LEVEL, FORMAT_REVISION), "another format")
        self.cluster, self.term, self.index, self.time_ms, self.tokens = (r.number("Q") for _ in range(5))
        low, high = r.number("Q"), r.number("Q")
        self.hash = high << 64 | low
        self.level = r.number("H") if form >= FORMAT_LEVEL else 0
        self.revision = r.number("Q") if form >= FORMAT_REVISION else self.index
        demand(form == {0: FORMAT, 1: FORMAT_LEVEL}.get(self.level, FORMAT_REVISION), "a format that is not that of its level")

    def take_record(self, r):
        table, key, record = r.number("B"), r.bytes(), r.bytes()
        demand((table, key) > self.last, f"{key} of table {table} is out of order")
        self.last = table, key
        self.records += 1
        self.bytes += len(key) + len(record)
        self.tables[table][key] = record
        if table == KEYS:
            self.keys[key] = read_record(record)

    def take_end(self, r):
        demand(r.number("Q") == self.records and r.number("Q") == self.bytes, "the sums at the end")
        kept = self.tables[SETTINGS].get(b"level", bytes([1, 0]))
        demand(kept == bytes([1, self.level]), "a feature level that is not the state's")
        self.ended = True

    def take(self, payload):
        r = Reader(payload)
        mark = r.number("B")
        demand((mark == HEAD) == (self.index is None) and not self.ended, f"a frame {mark} out of order")
        if mark == HEAD:
            self.take_head(r)
        elif mark == RECORD:
            while r.left():
                self.take_record(r)
        elif mark == END:
            self.take_end(r)
        demand(mark in (HEAD, RECORD, END) and r.left() == 0, f"a frame {mark} that is not as it should be")


def read_backup(data, sums=True):
    """`sums`: verify the checksums, for which Python needs about a second per 8 MiB."""
    backup, frames, crc = Backup(), Reader(data), 0
    while frames.left():
        size, checksum = frames.number("I"), frames.number("I")
        payload = frames.raw(size)
        crc = crc32c(crc, payload) if sums else checksum
        demand(crc == checksum, "a checksum")
        backup.take(payload)
    demand(backup.ended, "it has no end")
    return backup


def with_level(data, level):
    """The same backup, with a head that names this feature level."""
    frames, crc, changed = Reader(data), 0, b""
    while frames.left():
        size, _ = frames.number("I"), frames.number("I")
        payload = frames.raw(size)
        if not changed:
            payload = payload[:-10] + struct.pack("<H", level) + payload[-8:]
        crc = crc32c(crc, payload)
        changed += struct.pack("<II", size, crc) + payload
    return changed


def written(history):
    """{key: [(revision, value or None)]} of the acknowledged writes, and {key: {value}} of those whose outcome is unknown."""
    known, unknown = collections.defaultdict(list), collections.defaultdict(set)
    begun = {}  # by process
    with open(history, encoding="ascii") as f:
        for line in f:
            if line.startswith("#"):
                continue
            _, process, event, op, key, value, revision = line.split()[:7]
            if op == "get" or event in ("again", "final"):
                continue
            if event == "invoke":
                begun[process] = value
                continue
            value = begun.pop(process)
            if event == "ok":
                known[key].append((int(revision), None if op == "delete" else value))
            elif event == "info":
                unknown[key].add(value)
    assert not begun, "the load has not ended"
    return known, unknown


def check_backup(backup, history):
    """Checks for every key of the history that the backup has the last write that was acknowledged up to its revision, and none
    after it. Returns the number of keys for which that is certain."""
    known, unknown = written(history)
    sure = 0
    for key in known.keys() | unknown.keys():
        there = backup.keys.get(key.encode())
        value = there and there.value.decode().rstrip(".")
        before = [w for w in known[key] if w[0] <= backup.revision]
        last = max(before, default=(0, None), key=lambda w: w[0])
        if there:
            assert there.modify <= backup.revision, f"{key}: written at {there.modify}, behind the backup's {backup.revision}"
            assert there.modify >= last[0], f"{key}: as of {there.modify}, and {last[0]} was acknowledged"
        if (there.modify if there else 0) > last[0]:
            assert value in unknown[key], f"{key}: {value} at {there.modify} is not what was written last"
            continue
        if value != last[1]:
            # A delete whose outcome is unknown may have followed.
            assert value is None and "-" in unknown[key], f"{key}: {value}, not {last[1]} of {last[0]}"
            continue
        sure += 1
    return sure
