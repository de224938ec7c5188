"""stop_on_signals. Each case is a process of its own, which hangs if it misses a signal."""

import signal
import subprocess
import sys
import textwrap
import unittest

PRELUDE = """
import asyncio, os, signal, subprocess, threading, time, walle

def receive_in_thread(number):
    def receive():
        time.sleep(0.1)  # the main thread is usually in its join by then
        signal.pthread_kill(threading.get_ident(), number)
        stop.wait()
    stop, thread = walle.stop_on_signals(), threading.Thread(target=receive)
    thread.start()
    thread.join()
"""


class Signals(unittest.TestCase):
    def run_program(self, code, exits=0):
        program = [sys.executable, "-B", "-c", PRELUDE + textwrap.dedent(code)]
        self.assertEqual(subprocess.run(program, timeout=60, check=False).returncode, exits)

    def test_another_thread_receives_it(self):
        self.run_program("receive_in_thread(signal.SIGINT)")

    def test_second_signal_ends_the_process(self):
        self.run_program("for _ in range(2): receive_in_thread(signal.SIGTERM)", exits=-signal.SIGTERM)

    def test_asyncio_keeps_its_signals(self):
        steps = ["stop = walle.stop_on_signals()", "loop.add_signal_handler(signal.SIGHUP, hung_up.set)"]
        for first, second in steps, reversed(steps):
            self.run_program(f"""
                async def main():
                    loop, hung_up = asyncio.get_running_loop(), asyncio.Event()
                    {first}
                    {second}
                    os.kill(os.getpid(), signal.SIGHUP)
                    await hung_up.wait()
                    await asyncio.to_thread(receive_in_thread, signal.SIGTERM)
                asyncio.run(main())
            """)

    def test_children_keep_their_signals(self):
        self.run_program("""
            stop, child = walle.stop_on_signals(), subprocess.Popen(["sleep", "90"])
            child.terminate()
            assert child.wait() == -signal.SIGTERM
            if not os.fork():
                receive_in_thread(signal.SIGTERM)
                os._exit(0)
            assert os.wait()[1] == 0 and not stop.is_set()
            receive_in_thread(signal.SIGTERM)
        """)

    def test_green_threads_get_no_waker(self):
        self.run_program("""
            real = threading.get_ident
            threading.get_ident = lambda: real()  # gevent replaces it too
            walle.stop_on_signals()
            assert threading.active_count() == 1 and signal.set_wakeup_fd(-1) == -1
        """)
