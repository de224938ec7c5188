"""An emulated machine. Some ports lead from loopback to the same ports in it, and nothing leads out."""

import base64
import contextlib
import json
import random
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import psycopg
from disk import Disk

T = TypeVar("T")

PATIENCE = 240  # seconds of Guest.running_time
KERNEL_OPTIONS = (
    "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=1 mitigations=off net.ifnames=0 no_timer_check "
    "tsc=reliable cryptomgr.notests norandmaps systemd.default_device_timeout_sec=300 "
    "systemd.default_timeout_start_sec=300"
)


class Failure(Exception):
    """A scenario has not seen what it demands."""


class Guest:
    """The image comes from build-guest. The directory of files is /dev/vda, and the disks are /dev/vdb to /dev/vde."""

    def __init__(self, image: Path, files: Path, work: Path, ports: range) -> None:
        self.disks = [Disk(work / f"disk{i}") for i in range(4)]
        self._image, self._work, self._ports = image, work, ports
        subprocess.check_call(["cp", "--sparse=always", image / "root.img", work])
        subprocess.check_output(["/sbin/mke2fs", "-q", "-t", "ext4", "-d", files, work / "files.img", "512M"])
        self._power_on()

    def _power_on(self) -> None:
        # With -icount the guest counts its time in instructions, so that a busy host causes no timeouts in it.
        forwards = "".join(f",hostfwd=tcp:127.0.0.1:{port}-:{port}" for port in self._ports)
        command = f"""qemu-system-x86_64 -accel tcg,tb-size=512 -icount shift=1 -cpu Westmere -smp 1 -m 2048
            -nodefaults -display none -no-reboot -serial file:console -device virtio-rng-pci
            -drive file=root.img,format=raw,if=none,id=root,cache=unsafe -device nvme,drive=root,serial=root
            -drive file=files.img,format=raw,if=virtio,readonly=on
            -netdev user,id=net,restrict=on,ipv6=off{forwards} -device virtio-net-pci,netdev=net,romfile=
            -chardev socket,id=agent,path=agent,server=on,wait=off
            -device virtio-serial -device virtserialport,chardev=agent,name=org.qemu.guest_agent.0""".split()
        for disk in self.disks:
            disk.reset()
            command += ["-drive", f"file=nbd:unix:{disk.socket},format=raw,if=virtio,werror=report,rerror=report"]
        command += ["-kernel", str(self._image.resolve() / "kernel"), "-append", KERNEL_OPTIONS]
        self._qemu = subprocess.Popen(command, cwd=self._work, stdin=subprocess.DEVNULL)

    def await_boot(self) -> None:
        self.until("the guest has booted", lambda: self._ask("guest-ping", {}, timeout=5) == {})

    def reboot(self) -> None:
        self._ask("guest-exec", {"path": "/bin/systemctl", "arg": ["poweroff"]})
        self.until("the guest has shut down", lambda: self._qemu.poll() is not None)
        self.cut_power()
        self.boot()

    def boot(self) -> None:
        self._power_on()
        self.await_boot()

    def cut_power(self) -> list[int]:
        """Returns how many writes were in each disk's cache."""
        for disk in self.disks:
            disk.powered = False
        self._qemu.kill()
        self._qemu.wait()
        return [disk.lose_cache() for disk in self.disks]

    def running_time(self) -> float:
        """Returns seconds that stand still while the emulator waits for a processor of the host."""
        waits = [0]
        for path in Path(f"/proc/{self._qemu.pid}/task").glob("*/schedstat"):
            with contextlib.suppress(OSError):  # the thread has ended
                waits.append(int(path.read_text().split()[1]))
        return time.monotonic() - max(waits) / 1e9

    def until(self, what: str, check: Callable[[], T | None], progress: Callable[[], object] = lambda: None) -> T:
        """Returns the first true result of check. It keeps waiting for as long as the result of progress changes."""
        since, reached, pause = self.running_time(), progress(), 0.1
        while True:
            overdue = self.running_time() - since > PATIENCE or self._qemu.poll() is not None
            reason = ""
            try:
                if result := check():
                    return result
            except (psycopg.Error, OSError) as error:
                reason = f": {error}"
            if progress() != reached:
                since, reached = self.running_time(), progress()
            elif overdue:
                raise Failure(f"it is still not true that {what}{reason}")
            time.sleep(pause := min(1.5 * pause, 2))

    def sh(self, script: str) -> str:
        """Runs a script as root, and returns its output. It fails at the first command that does."""
        prelude = "exec 2>&1; trap 'echo \"failed: $BASH_COMMAND\"' ERR\n"
        request = {"path": "/bin/bash", "arg": ["-ec", prelude + script], "capture-output": True}
        process = self._ask("guest-exec", request)

        def ended() -> dict[str, Any] | None:
            status = self._ask("guest-exec-status", process)
            return status if status["exited"] else None

        status = self.until(f"this has ended: {script}", ended)
        output = base64.b64decode(status.get("out-data", "")).decode(errors="replace").strip()
        if status.get("exitcode") != 0:
            raise Failure(output)
        return output

    def _ask(self, command: str, arguments: dict[str, Any], timeout: float = PATIENCE) -> dict[str, Any]:
        with socket.socket(socket.AF_UNIX) as agent:
            agent.settimeout(timeout)
            agent.connect(str(self._work / "agent"))
            request = {"execute": command, "arguments": arguments, "id": random.getrandbits(40)}
            agent.sendall(json.dumps(request).encode() + b"\n")
            for line in agent.makefile():
                if str(request["id"]) in line:  # other lines answer requests that have timed out
                    return dict(json.loads(line)["return"])
        raise ConnectionError("the guest has gone")
