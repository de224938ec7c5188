package main

import (
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/status"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/tools/longtest"
)

// leavingTrio returns three nodes that are well, and a function that runs the preStop hook of one, as a kubelet does.
func leavingTrio(t *testing.T, flags ...string) (w *watched, hook func(i int, timeout string) int) {
	w = &watched{t: t}
	w.nodes, w.processes, w.conn, _ = trio(t, flags...)
	w.wantStatus([]string{"--wait"}, exitOK, "WELL")
	return w, func(i int, timeout string) int { return w.nodes[i].preStop(timeout) }
}

// preStop returns the status of /prestop, or 0 if there is no answer.
func (n nodeArgs) preStop(timeout string) int {
	res, err := http.Get("http://" + n.http + "/prestop?timeout=" + timeout)
	if err != nil {
		return 0
	}
	res.Body.Close()
	return res.StatusCode
}

// A node that drains its sessions still answers its peers, but nothing may count on it.
func TestStoppingNodeDoesNotCount_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w, hook := leavingTrio(t, "--drain-time", "10m")
	busy := w.nodes[0].dial(t)
	if _, err := busy.Exec(t.Context(), "BEGIN; SELECT 1"); err != nil {
		t.Fatal(err)
	}
	if err := w.processes[0].cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	w.wantStatus([]string{"--wait", "--timeout", "1ms"}, status.ExitDegraded, "Node n1 is stopping")
	if code := hook(1, "0s"); code != http.StatusServiceUnavailable {
		t.Errorf("/prestop of another node gives %d", code)
	}
}

// Of two nodes, one gets the turn. The other gets it only when that has lapsed, and the third is needed all the time.
func TestNodesStopInTurn_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w, hook := leavingTrio(t)
	let := make(chan int, 2)
	for i := range 2 {
		go func() { let <- hook(i, "2m") }()
	}
	for waiting := 1; waiting >= 0; waiting-- {
		if code := <-let; code != http.StatusOK {
			t.Fatalf("/prestop gives %d", code)
		}
		if code := hook(2, "1s"); code != http.StatusServiceUnavailable || len(let) > 0 {
			t.Fatalf("the third node gets %d, and %d of %d that should wait were let go", code, len(let), waiting)
		}
	}
	w.processes[2].until("was let go", func() bool { return hook(2, "0s") == http.StatusOK })
}

// While the cluster goes on, a stream keeps its majority even if all its members are asked to stop.
func TestMembersOfStreamStopInTurn_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w := &watched{t: t, nodes: nodes(t, 4)}
	for _, n := range w.nodes {
		w.processes = append(w.processes, n.launch(t, "--cluster", clusterFlag(w.nodes)))
	}
	w.wantStatus([]string{"--wait"}, exitOK, "WELL")
	w.conn = w.nodes[0].dial(t)
	w.exec("CREATE STREAM s")
	w.wantStatus([]string{"--wait"}, exitOK, "WELL")
	rows, _ := w.conn.Query(t.Context(), "SELECT substr(node, 2)::int - 1 FROM walle.replicas WHERE stream = 's'")
	members, err := pgx.CollectRows(rows, pgx.RowTo[int])
	if err != nil || len(members) != 3 {
		t.Fatal(members, err)
	}
	began, let := time.Now(), make(chan int, 3)
	for _, i := range members {
		go func() { let <- w.nodes[i].preStop("2m") }()
	}
	first, second := <-let, <-let
	if first != http.StatusOK || second != http.StatusOK || time.Since(began) < health.TurnTime {
		t.Errorf("/prestop gives %d and %d within %v", first, second, time.Since(began))
	}
}

// In helm uninstall, the first node may be gone before the hooks of the others run. They must not wait for its return.
func TestAllNodesStopTogether_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	w, hook := leavingTrio(t)
	let := make(chan int, 3)
	for i := range 3 {
		go func() {
			code := hook(i, "1m")
			w.processes[i].kill()
			let <- code
		}()
		if i == 0 {
			<-w.processes[0].done
		}
	}
	for range 3 {
		if code := <-let; code != http.StatusOK {
			t.Errorf("/prestop gives %d", code)
		}
	}
}
