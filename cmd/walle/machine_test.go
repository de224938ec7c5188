package main

import (
	"fmt"
	"net/http"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/longtest"
)

// SIGHUP must not end a node.
func TestHangup(t *testing.T) {
	t.Parallel()
	n := nodes(t, 1)[0]
	p := n.launch(t, n.alone()...)
	n.wantServing(p)
	if err := p.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	n.wantServing(p)
	p.terminate()
}

// While one of three disks is full, nothing may say that another node can stop.
func TestFullDiskIsNoWorkingMember_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w := &watched{t: t, nodes: nodes(t, 3)}
	var disk syscall.Statfs_t
	if err := syscall.Statfs(t.TempDir(), &disk); err != nil {
		t.Fatal(err)
	}
	free, total := uint64(disk.Bavail)*uint64(disk.Bsize), uint64(disk.Blocks)*uint64(disk.Bsize)
	for i, reserve := range []uint64{min(2*free, (free+total)/2), 16 << 20, 16 << 20} {
		w.processes = append(w.processes, w.nodes[i].launch(t, "--cluster", clusterFlag(w.nodes),
			"--host-name", fmt.Sprint("h", i+1), "--min-free", fmt.Sprint(reserve)))
	}
	w.wantMetrics("walle_ready 1")
	conn, err := pgx.Connect(t.Context(), "postgres://walle@"+w.nodes[2].sql+"/walle")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	w.conn = conn
	w.wantRow("SELECT count(*)::text FROM walle.nodes WHERE host LIKE 'h_'", "3")
	w.exec("CREATE STREAM orders")
	w.wantRow("SELECT string_agg(name, ' ') FROM walle.survival WHERE stopped_streams = 1", "h2 h3")
	w.wantMetrics(`walle_survival_stopped_streams{kind="host"} 1`)
	for i, want := range []int{http.StatusOK, http.StatusServiceUnavailable} {
		w.processes[i].until(fmt.Sprint("answered /prestop with ", want), func() bool {
			got, _ := fetch(w.nodes[i].http, "/prestop?timeout=0s")
			return got == want
		})
	}
}
