"""A guest with the package installed, and its units set up as the manual says.

server   unit                   disk
0        walle                  the root file system; each scenario that uses this node starts it afresh
1 to 3   walle@n1 to walle@n3   vdb with ext4, vdc with XFS, vdd with ext4
4        walle-postgres@shop    vde with ext4; its WAL is in the cluster of n1 to n3
"""

from typing import Any

import psycopg
from guest import PATIENCE, Guest

SINGLE, NODES, POSTGRES = 0, (1, 2, 3), 4
UNITS = ["walle", "walle@n1", "walle@n2", "walle@n3", "walle-postgres@shop"]
HTTP, PEER = 5, 10  # added to a node's SQL port; only the ports below PEER are forwarded


class Machine:
    def __init__(self, guest: Guest, port: int) -> None:
        self.guest, self.port = guest, port
        self.sh, self.until = guest.sh, guest.until
        self._enabled: set[int] = set()

    def install(self) -> None:
        self.guest.await_boot()
        self.sh("mount -o ro /dev/vda /mnt; cp /mnt/*.py /opt; dpkg -i /mnt/*.deb")
        founders = ",".join(f"n{n}=127.0.0.1:{self.port + n + PEER}" for n in NODES)
        for n, device, kind in zip(NODES, ("vdb", "vdc", "vdd"), ("ext4", "xfs", "ext4"), strict=True):
            self.sh(f"""mkfs.{kind} -q /dev/{device}
                echo '/dev/{device} /var/lib/walle-nodes/n{n} {kind} nofail' >>/etc/fstab
                printf '%s\\n' {self._settings(n)} WALLE_CLUSTER={founders} >/etc/walle/nodes/n{n}.env""")
        dsn = ",".join(self.address(n) for n in NODES)
        self.sh(f"""mkfs.ext4 -q /dev/vde
            echo '/dev/vde /srv ext4 defaults' >>/etc/fstab
            systemctl daemon-reload
            mount /srv
            (umask 077; echo secret >/srv/password)
            chown -R postgres: /srv
            echo OPTIONS=--dsn {dsn} --data /srv/shop --password-file /srv/password \\
                --port {self.port + POSTGRES} -c listen_addresses=10.0.2.15 >/etc/walle/postgres-shop.env""")

    def _settings(self, node: int) -> str:
        sql = self.port + node
        return f"WALLE_SQL=:{sql} WALLE_HTTP=:{sql + HTTP} WALLE_PEER=127.0.0.1:{sql + PEER} WALLE_INSECURE=true"

    def address(self, server: int) -> str:
        return f"127.0.0.1:{self.port + server}"

    def run(self, *servers: int) -> None:
        """Enables and starts these servers, and no others: the guest has only one slow processor."""
        for verb, changed in ("disable", self._enabled - set(servers)), ("enable", set(servers) - self._enabled):
            if changed:
                self.sh(f"systemctl {verb} --now {' '.join(UNITS[s] for s in changed)}; sync")
        self._enabled = set(servers)

    def run_single(self, setting: str) -> None:
        """Starts an empty node of walle.service, with one more line in its [Service]."""
        self.run()
        self.sh(f"""rm -rf /var/lib/walle
            printf '%s\\n' {self._settings(SINGLE)} >>/etc/walle/walle.env
            mkdir -p /etc/systemd/system/walle.service.d
            printf '%s\\n' '[Service]' '{setting}' >/etc/systemd/system/walle.service.d/override.conf""")
        self.run(SINGLE)

    def connect(self, server: int) -> psycopg.Connection[tuple[Any, ...]]:
        name = "postgres" if server == POSTGRES else "walle"
        url = f"postgres://{name}:secret@{self.address(server)}/{name}?target_session_attrs=read-write"
        return psycopg.connect(url, autocommit=True, prepare_threshold=None, connect_timeout=PATIENCE)

    def sql(self, server: int, *statements: str) -> list[tuple[Any, ...]]:
        """Waits until the server takes a session, and returns the rows of the last statement."""
        with self.until(f"{UNITS[server]} takes a session", lambda: self.connect(server)) as conn:
            cursors = [conn.execute(statement) for statement in statements]
            return cursors[-1].fetchall() if cursors[-1].description else []

    def show(self, unit: str, name: str) -> str:
        """Returns a property of a unit."""
        return self.sh(f"systemctl show --value -p {name} {unit}")

    def await_state(self, unit: str, state: str) -> None:
        self.until(f"{unit} is {state}", lambda: self.show(unit, "ActiveState") == state)
