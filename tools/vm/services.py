"""Scenarios about the package's units, and the limits that systemd sets."""

import writers
from guest import Failure
from machine import NODES, POSTGRES, SINGLE, UNITS, Machine


def reload(m: Machine, name: str) -> None:
    """systemctl reload and SIGHUP load a renewed certificate into the same process"""
    m.sh(f"""cd /etc/walle; walle cert ca --dir {name}; walle cert node n1 guest --dir {name}; chown -R walle {name}""")
    m.run_single(f"Environment=WALLE_CERTS=/etc/walle/{name}")
    pid = m.show("walle", "MainPID")
    # The node also looks every ten seconds by itself, which could explain at most one of these.
    for count, command in enumerate(["systemctl reload walle", f"kill -HUP {pid}"], 1):
        m.sh(f"""walle cert node n1 --renew --dir /etc/walle/{name}; {command}; sleep 1
            test "$(journalctl -b _PID={pid} | grep -c 'reloaded the certificates')" = {count}""")
    m.sh(f"kill -0 {pid}")


def lead(m: Machine, name: str) -> None:
    """the manual's unit for walle lead outlasts a command that keeps failing, and stops cleanly"""
    m.run_single("")
    m.sql(SINGLE, "CREATE STREAM scheduler")
    m.sh(f"""sed -n '/^.Unit./,/WantedBy/p' /usr/share/doc/walle/docs/guide/lead.md |
            sed s/db1,db2,db3/{m.address(SINGLE)}/ | tee /run/systemd/system/{{leader,standby}}.service
        printf '%s\\n' '#!/bin/sh' 'echo >>/run/{name}; test $(wc -l </run/{name}) -ge 7 && exec sleep 1d' \\
            >/usr/local/bin/scheduler
        chmod +x /usr/local/bin/scheduler
        systemctl start leader
        until pgrep -fx 'sleep 1d'; do sleep 2; done
        systemctl start standby""")
    m.until("the standby waits", lambda: m.sql(SINGLE, "SELECT 1 FROM walle.writers WHERE cardinality(standbys) > 0"))
    for unit in "standby", "leader":
        m.sh(f"systemctl stop {unit}")
        if m.show(unit, "ActiveState") != "inactive":
            raise Failure(f"the {unit} has ended as failed, with status {m.show(unit, 'ExecMainStatus')}")


def reboot(m: Machine, name: str) -> None:
    """a shutdown stops PostgreSQL before the nodes, and a boot ends without a majority"""
    m.run(*NODES, POSTGRES)
    load = writers.on_nodes(m, name) + writers.on_postgres(m, name)
    with writers.running(load):
        m.sh("systemctl disable --no-reload walle@n2 walle@n3")
    boot = m.sh("tr -d - </proc/sys/kernel/random/boot_id")
    m.guest.reboot()
    shutdown = m.sh(f"journalctl _BOOT_ID={boot} _PID=1 -o cat | grep -E '^Stopp(ing|ed) walle(-postgres)?@' | tail -8")
    if not shutdown.splitlines()[1].startswith("Stopped walle-postgres@"):
        raise Failure(f"a node has stopped before PostgreSQL:\n{shutdown}")
    m.await_state("multi-user.target", "active")
    m.until("n1 runs", lambda: "node serves" in m.sh("journalctl -b -u walle@n1"))
    states = [m.show(UNITS[server], "ActiveState") for server in (1, POSTGRES)]
    if states != ["activating", "inactive"]:
        raise Failure(f"without a majority, n1 and PostgreSQL are {states}")
    m.sh("systemctl enable --now walle@n2 walle@n3; sync")
    writers.check(load)


def memory(m: Machine, name: str) -> None:
    """1,000 followers stop reading from a node with MemoryMax=512M, which also limits its sockets"""
    m.run_single("MemoryMax=512M")
    m.sh("ip link set lo mtu 1500; sysctl net.ipv4.tcp_mem='188000 251000 377000'")  # as on a server with 16 GiB
    fill = f"INSERT INTO {name} SELECT repeat(md5(g::text), 250) FROM generate_series(1, 600) g"
    m.sql(SINGLE, f"CREATE STREAM {name} (body text) WITH (writers = 'any')", fill, fill)
    pid = m.show("walle", "MainPID")
    print(" ", m.sh(f"python3 /opt/followers.py {m.port + SINGLE} {name}"))
    if m.show("walle", "MainPID") != pid:
        raise Failure("the node has ended: " + m.sh("dmesg | tail -3"))
    m.sql(SINGLE, f"INSERT INTO {name} VALUES ('more')")
    print("  peak:", int(m.sh("cat /sys/fs/cgroup/system.slice/walle.service/memory.peak")) >> 20, "MiB")
