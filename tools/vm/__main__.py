"""Tests a .deb under systemd, in a virtual machine. See docs/internals/vm.md."""

import argparse
import contextlib
import hashlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import psycopg
from clocks import clock
from durability import compaction, control, postgres, power, purge, syncs
from guest import Failure, Guest
from machine import PEER, UNITS, Machine
from services import lead, memory, reboot, reload

HERE = Path(__file__).parent

# A scenario gets the machine, and a name for its streams and files. The control may ruin the disks, so it is the last.
SCENARIOS = {
    s.__name__: s for s in (reload, lead, clock, memory, syncs, power, compaction, purge, reboot, postgres, control)
}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog="scenarios:\n" + "\n".join(f"  {name:12}{s.__doc__}" for name, s in SCENARIOS.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("scenarios", nargs="*", default=list(SCENARIOS), help="default: all")
    parser.add_argument("--deb", type=Path, required=True, help="the package for amd64")
    parser.add_argument("--image", type=Path, help="a directory from build-guest (default: built once, and cached)")
    parser.add_argument("--port", type=int, default=17432, help="the first of ten free ports on loopback")
    parser.add_argument("--repeat", type=int, default=1, help="how often to run each scenario but the control")
    arguments = parser.parse_args()
    if unknown := set(arguments.scenarios) - set(SCENARIOS):
        parser.error(f"unknown scenario {min(unknown)}: choose among {', '.join(SCENARIOS)}")
    if not arguments.deb.is_file():
        parser.error(f"there is no package {arguments.deb}")
    if not shutil.which("qemu-system-x86_64"):
        parser.error("QEMU is missing (Debian: qemu-system-x86)")
    return arguments


def cached_image() -> Path:
    script, cache = HERE / "build-guest", Path(os.getenv("XDG_CACHE_HOME") or Path.home() / ".cache")
    image = cache / "walle-vm" / hashlib.sha256(script.read_bytes()).hexdigest()[:12]
    if not (image / "root.img").exists():
        subprocess.check_call([script, image])
    return image


@contextlib.contextmanager
def new_machine(image: Path, deb: Path, port: int) -> Iterator[Machine]:
    with tempfile.TemporaryDirectory(prefix="walle-vm-") as work:
        files = Path(work, "files")
        files.mkdir()
        shutil.copy(deb, files / "walle.deb")
        shutil.copy(HERE / "followers.py", files)
        guest = Guest(image, files, Path(work), range(port, port + PEER))
        try:
            yield Machine(guest, port)
        except (Failure, psycopg.Error) as failure:
            print("FAILED:", failure)
            print(Path(work, "console").read_text(errors="replace")[-2000:])
            with contextlib.suppress(OSError):  # the power may be off
                print(guest.sh("dmesg | tail -20; systemctl --failed; systemctl list-jobs"))
                for unit in UNITS:  # one by one, or the others' complaints would hide why a unit is down
                    print(guest.sh(f"journalctl -b -q -n 20 -u {unit}"))
            sys.exit(1)
        finally:
            guest.cut_power()


def main() -> None:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that QEMU ends too
    with new_machine(arguments.image or cached_image(), arguments.deb, arguments.port) as machine:
        machine.install()
        for name in (name for name in SCENARIOS if name in arguments.scenarios):
            for run in range(1 if name == "control" else arguments.repeat):
                began = time.monotonic()
                print(f"{name}: {SCENARIOS[name].__doc__}")
                SCENARIOS[name](machine, f"{name}{run}")
                print(f"  ok, {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    main()
