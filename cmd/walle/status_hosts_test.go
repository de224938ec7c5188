package main

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/walle-log/walle/cmd/walle/status"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/longtest"
)

// Nodes that were started without --cluster are each well, and each elects a writer.
func TestStatusOfSeparateClusters_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w := &watched{t: t, nodes: nodes(t, 3)}
	for _, n := range w.nodes {
		w.processes = append(w.processes, n.launch(t, n.alone()...))
	}
	for _, flags := range [][]string{nil, {"--wait"}} {
		w.wantStatus(flags, status.ExitDegraded, "3 different clusters", w.nodes[0].sql, w.nodes[1].sql, w.nodes[2].sql)
	}
}

// A host that has begun to answer is not down, however slow the rest is.
func TestStatusOfDistantHost_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	p := n.launch(t, n.alone()...)
	n.wantServing(p)
	relay, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	go func() {
		for client, err := relay.Accept(); err == nil; client, err = relay.Accept() {
			if node, err := net.Dial("tcp", n.sql); err == nil {
				go func() { io.Copy(node, client); node.Close() }()
				go func() { io.CopyN(client, node, 1); time.Sleep(2 * time.Second); io.Copy(client, node); client.Close() }()
			}
		}
	}()
	p.until("was well", func() bool {
		return run([]string{"status", "--dsn", relay.Addr().String()}, io.Discard, io.Discard) == exitOK
	})
}

// Appends to deleted files succeed, and the next start has none of them.
func TestDeletedDirectoryEndsNode_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	p := n.launch(t, n.alone()...)
	n.wantServing(p)
	go func() { // a new node writes this file again when the cluster version rises
		for backoff.Sleep(t.Context(), 100*time.Millisecond) {
			os.Remove(filepath.Join(n.data, "WALLE"))
		}
	}()
	p.wantExit(exitFatal, "deleted, moved or replaced", "replace the node")
}

func TestStatusOfUnwritableIndex_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w := &watched{t: t}
	w.nodes, w.processes, w.conn, _ = trio(t)
	dir := filepath.Join(w.nodes[0].data, "keys")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // root could write to any directory
		t.Fatal(err)
	}
	w.exec("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 2000)")
	w.wantStatus(nil, status.ExitDegraded, `Node n1 cannot write the index files of 1 stream ("t")`)
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	w.wantStatus(nil, exitOK, "WELL")
}
