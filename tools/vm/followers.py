"""followers.py PORT STREAM runs in the guest. It opens sessions that follow a stream, and never read."""

import socket
import struct
import sys
import time


def framed(body: bytes) -> bytes:
    return struct.pack(">I", 4 + len(body)) + body


def log_in(port: int) -> socket.socket | None:
    session = socket.socket()
    session.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)
    session.connect(("127.0.0.1", port))
    session.sendall(framed(b"\0\3\0\0user\0app\0database\0walle\0\0"))
    answer = b""
    while not answer.endswith(b"Z" + framed(b"I")):
        if not (more := session.recv(4096)):
            return None  # refused
        answer += more
    return session


sessions = [session for _ in range(1000) if (session := log_in(int(sys.argv[1])))]
for session in sessions:
    session.sendall(b"Q" + framed(f"SELECT * FROM tail('{sys.argv[2]}', 1)\0".encode()))
time.sleep(20)
print(len(sessions), "followers were admitted")
sys.exit(0 if sessions else 1)
