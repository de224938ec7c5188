"""A disk with a volatile write cache, served to QEMU by NBD. Killing QEMU alone would keep all its writes."""

import contextlib
import errno
import os
import random
import socket
import struct
import threading
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

READ, WRITE, DISCONNECT, FLUSH = range(4)
GREETING, REPLY, CAN_FLUSH = 0x420281861253, 0x67446698, 1 | 4
SIZE, SECTOR = 2 << 30, 512
SUPERBLOCK_END = 4096  # ext4 cannot be mounted with a torn superblock


class Write(NamedTuple):
    offset: int
    old: bytes
    new: bytes


class Disk:
    """The file has all writes, and the cache has what is needed to take back those since the last flush."""

    def __init__(self, path: Path) -> None:
        self.socket = f"{path}.sock"
        self._file = os.open(path, os.O_RDWR | os.O_CREAT)
        os.ftruncate(self._file, SIZE)
        self._lock = threading.Lock()  # guards the file and the cache
        self._cache: list[Write] = []
        self.reset()
        listener = socket.create_server(self.socket, family=socket.AF_UNIX)
        threading.Thread(target=self._accept, args=[listener], daemon=True).start()

    def reset(self) -> None:
        """Ends all faults."""
        self.powered = True
        self.ignores_flushes = False
        self.fails_flushes = False
        self.dies_if: Callable[[], bool] = lambda: False  # asked before each flush that has writes to save

    def lose_cache(self) -> int:
        """Keeps, loses or tears each unflushed write, and returns their number.

        A disk that ignores flushes loses them all, so that its file system stays readable.
        """
        with self._lock:
            cache, self._cache = self._cache, []
            for write in reversed(cache):
                os.pwrite(self._file, write.old, write.offset)
            for write in cache:
                shares = [0, 1] if write.offset < SUPERBLOCK_END else [0, 0.5, 1]
                share = 0 if self.ignores_flushes else random.choice(shares)
                for at in range(0, len(write.new), SECTOR):
                    if random.random() < share:
                        os.pwrite(self._file, write.new[at : at + SECTOR], write.offset + at)
            return len(cache)

    def _accept(self, listener: socket.socket) -> None:
        while True:
            with listener.accept()[0] as conn, contextlib.suppress(ConnectionError, struct.error):  # QEMU has ended
                self._serve(conn)

    def _serve(self, conn: socket.socket) -> None:
        read = conn.makefile("rb").read
        conn.sendall(b"NBDMAGIC" + struct.pack(">QQI124x", GREETING, SIZE, CAN_FLUSH))
        while True:
            command, handle, offset, length = struct.unpack(">6xHQQI", read(28))
            if command == DISCONNECT:
                return
            data = read(length) if command == WRITE else b""
            if command == FLUSH and self.powered and self._cache and self.dies_if():
                self.powered = False
            with self._lock:
                if self.powered:
                    error, data = self._perform(command, offset, length, data)
                    conn.sendall(struct.pack(">IIQ", REPLY, error, handle) + data)

    def _perform(self, command: int, offset: int, length: int, data: bytes) -> tuple[int, bytes]:
        if command == READ:
            return 0, os.pread(self._file, length, offset)
        if command == WRITE:
            self._cache.append(Write(offset, os.pread(self._file, length, offset), data))
            os.pwrite(self._file, data, offset)
        elif self.fails_flushes:
            return errno.EIO, b""
        elif not self.ignores_flushes:
            self._cache.clear()
        return 0, b""
