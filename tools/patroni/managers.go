package main

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/walle-log/walle/tools/rig/pgrig"
)

// A manager runs PostgreSQL with failover. Its methods return command lines.
type manager interface {
	prepare(s *site) error
	node(s *site, i int) []string
	server(s *site, i int) []string
	switchTo(s *site, from, to int) []string
	// standbyCheck is the HTTP path that succeeds on a standby which can take over.
	standbyCheck() string
}

// settings are the same for both. So are checksums and wal_log_hints.
var settings = []string{"shared_buffers=512MB", "max_wal_size=8GB", "checkpoint_timeout=1h"}

// list formats the address of each node, and its name if the format uses it.
func (s *site) list(format string, kind int) string {
	var items []string
	for i := range count {
		items = append(items, fmt.Sprintf(format, s.addr(kind, i), nodeName(i)))
	}
	return strings.Join(items, ",")
}

type walle struct{}

func (*walle) prepare(*site) error { return nil }

func (*walle) dsn(s *site, host int) string {
	return "postgres://walle@" + s.addr(nodePort, host) + "/walle?sslmode=disable"
}

func (*walle) node(s *site, i int) []string {
	return []string{s.Walle, "start", "--node", nodeName(i), "--data", s.Path(nodeName(i)), "--http", "127.0.0.1:0", "--insecure",
		"--sql", s.addr(nodePort, i), "--peer", s.addr(peerPort, i), "--cluster", s.list("%[2]s=%[1]s", peerPort)}
}

func (w *walle) server(s *site, i int) []string {
	args := s.Supervisor(w.dsn(s, i), "shop", serverName(i), s.addr(serverPort, i),
		"--http", s.addr(checkPort, i), "--lease", s.lease.String())
	for _, setting := range settings {
		args = append(args, "-c", setting)
	}
	return append([]string{s.Walle}, args...)
}

func (w *walle) switchTo(s *site, _, to int) []string {
	return []string{s.Walle, "postgres", "switch", "--dsn", w.dsn(s, 0), "--to", serverName(to), "shop"}
}

func (*walle) standbyCheck() string { return "/replica" }

type patroni struct{ etcd, patroni, patronictl string }

// patroniConfig has the smallest ttl, loop_wait and retry_timeout that Patroni's manual allows.
const patroniConfig = `
scope: shop
name: %[1]s
restapi: {listen: %[2]q, connect_address: %[2]q}
etcd3: {hosts: %[3]q}
watchdog: {mode: "off"}
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 3
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql: {use_pg_rewind: true}
  initdb: [data-checksums, {encoding: UTF8}]
postgresql:
  listen: %[4]q
  connect_address: %[4]q
  data_dir: %[5]q
  pgpass: "%[5]s.pgpass"
  basebackup: {checkpoint: fast}
  pg_hba: ["host all all samenet scram-sha-256", "host replication all samenet scram-sha-256"]
  authentication:
    superuser: {username: postgres, password: %[6]s}
    replication: {username: replicator, password: %[6]s}
  parameters: {unix_socket_directories: "", dynamic_shared_memory_type: mmap, %[7]s}
`

func (p *patroni) prepare(s *site) (err error) {
	for name, path := range map[string]*string{"etcd": &p.etcd, "patroni": &p.patroni, "patronictl": &p.patronictl} {
		if *path, err = exec.LookPath(name); err != nil {
			return err
		}
	}
	for i := range count {
		config := fmt.Appendf(nil, patroniConfig, serverName(i), s.addr(checkPort, i), s.addr(nodePort, i),
			s.addr(serverPort, i), s.Path(serverName(i)), pgrig.Password, strings.ReplaceAll(strings.Join(settings, ", "), "=", ": "))
		err = errors.Join(err, s.WriteFile(p.config(s, i), config))
	}
	return err
}

func (*patroni) config(s *site, i int) string { return s.Path(serverName(i) + ".yml") }

func (p *patroni) node(s *site, i int) []string {
	clients, peers := "http://"+s.addr(nodePort, i), "http://"+s.addr(peerPort, i)
	return []string{p.etcd, "--name", nodeName(i), "--data-dir", s.Path(nodeName(i)),
		"--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers,
		"--initial-advertise-peer-urls", peers, "--initial-cluster", s.list("%[2]s=http://%[1]s", peerPort)}
}

func (p *patroni) server(s *site, i int) []string { return []string{p.patroni, p.config(s, i)} }

func (p *patroni) switchTo(s *site, from, to int) []string {
	return []string{p.patronictl, "-c", p.config(s, from), "switchover", "--force",
		"--leader", serverName(from), "--candidate", serverName(to)}
}

func (*patroni) standbyCheck() string { return "/synchronous" }
