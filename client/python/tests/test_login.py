"""A node that delays logins after wrong passwords is not taken for a frozen one."""

import os
import re
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import psycopg
from scene import until

import walle


class Login(unittest.TestCase):
    def start_secure_node(self):
        directory, program = Path(self.enterContext(TemporaryDirectory())), os.getenv("WALLE_PROGRAM", "walle")
        for args in ["ca"], ["node", "n1", "127.0.0.1"]:
            subprocess.run([program, "cert", *args], cwd=directory, check=True, capture_output=True)
        (directory / "password").touch(0o600)
        (directory / "password").write_text("secret")
        command = [program, "start", "--certs=certs", "--password-file=password", *walle.testing.FLAGS]
        node = self.enterContext(subprocess.Popen(command, cwd=directory, stderr=subprocess.PIPE, text=True))
        self.addCleanup(node.kill)
        port = next(match[1] for line in node.stderr if (match := re.search(r" sql=\S+:(\d+)", line)))
        return f"host=127.0.0.1 port={port} user=walle sslmode=verify-full sslrootcert={directory}/certs/ca.crt"

    def test_after_wrong_passwords(self):
        address = self.start_secure_node()

        def log_in(password):
            with walle.Client(f"{address} password={password}") as client:
                return client.query("SELECT 1 AS n")

        def password_is_set():
            with suppress(psycopg.OperationalError):
                return log_in("secret")

        until(password_is_set)
        with ThreadPoolExecutor(10) as threads:  # enough for the longest pause
            for attempt in [threads.submit(log_in, "outdated") for _ in range(10)]:
                self.assertRaisesRegex(psycopg.OperationalError, "password", attempt.result)
        self.assertEqual(log_in("secret"), [{"n": 1}])
