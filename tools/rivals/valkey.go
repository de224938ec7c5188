package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/walle-log/walle/tools/rig"
)

// valkey is a primary and two replicas that sync every write. An append is XADD, and then WAITAOF for the primary and
// one replica.
type valkey struct{ addr string }

func (v *valkey) start(ctx context.Context, s *rig.Site) (string, error) {
	hosts, err := newHosts(s)
	if err != nil {
		return "", err
	}
	v.addr = hosts[0].Addr(0)
	var follow []string
	for i, h := range hosts {
		name := fmt.Sprint("valkey", i)
		if err := os.Mkdir(s.Path(name), 0o700); err != nil {
			return "", err
		}
		ip, port, _ := net.SplitHostPort(h.Addr(0))
		serve(h, name, "valkey-server", append([]string{"--bind", ip, "--port", port,
			"--dir", s.Path(name), "--save", "", "--appendonly", "yes", "--appendfsync", "always",
			"--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0"}, follow...)...)
		if i == 0 {
			follow = []string{"--replicaof", ip, port}
		}
	}
	return versionWhenReady(ctx, v.empty, "valkey-server", "--version")
}

// empty deletes all logs, which Valkey keeps in memory, and waits until both replicas have done so.
func (v *valkey) empty(ctx context.Context) error {
	l, err := dial(ctx, v.addr)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprint(l, "FLUSHALL SYNC\r\nWAITAOF 1 2 0\r\n"); err != nil {
		return err
	}
	return awaitSynced(l)
}

// valkeyWindowSessions is how many sessions share a window. WAITAOF blocks its session, so a single session would wait
// for each sync in turn.
const valkeyWindowSessions = 16

func (v *valkey) open(ctx context.Context, log string, load appends) ([]*session, error) {
	count, entries := load.sessions, 1
	if load.inFlight > 1 {
		count, entries = valkeyWindowSessions, load.inFlight/valkeyWindowSessions
	}
	// Skip a load with one session. Without other traffic, a replica reports its syncs only once a second.
	if count == 1 {
		return nil, nil
	}
	if err := v.empty(ctx); err != nil {
		return nil, err
	}
	add := fmt.Sprintf("*5\r\n$4\r\nXADD\r\n$%d\r\n%s\r\n$1\r\n*\r\n$4\r\ndata\r\n$%d\r\n", len(log), log, appendBytes)
	encode := func(dst []byte, data noise) []byte {
		for range entries {
			dst = append(data.appendTo(append(dst, add...), appendBytes), "\r\n"...)
		}
		return append(dst, "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n"...)
	}
	return openEach(count, func(int) (*session, error) {
		l, err := dial(ctx, v.addr)
		return &session{link: l, inFlight: 1, entries: entries, encode: encode, await: func() error { return awaitSynced(l) }}, err
	})
}

// awaitSynced reads replies up to and including the reply to a WAITAOF. That is the only reply with integers, which
// say how many primaries and how many replicas have synced.
func awaitSynced(l link) error {
	for integers := 0; integers < 2; {
		line, err := l.line()
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(line, "-"), line == ":0":
			return fmt.Errorf("the server replied %q", line)
		case strings.HasPrefix(line, ":"):
			integers++
		}
	}
	return nil
}
