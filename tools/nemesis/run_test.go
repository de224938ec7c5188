package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

var given = flag.String("walle", "", "test this walle `binary` instead of $WALLE_PROGRAM, or of building one")

// built returns the binary that all tests share, since linking it takes longer than most of them.
var built func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "nemesis")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	built = sync.OnceValues(func() (string, error) { return build(context.Background(), dir) })
	m.Run()
}

func walleBinary(t testing.TB) string {
	if program := cmp.Or(*given, os.Getenv("WALLE_PROGRAM")); program != "" {
		return program
	}
	walle, err := built()
	if err != nil {
		t.Fatal(err)
	}
	return walle
}

// shortRun returns a run on loopback, which needs no privileges.
func shortRun(t *testing.T, faults string) *run {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	kinds, err := chooseFaults(faults)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	t.Cleanup(func() { t.Log(out.String()) })
	return &run{began: time.Now(), stats: newStats(), cfg: config{
		cluster:  clusterConfig{walle: walleBinary(t), dir: t.TempDir(), nodes: 3, loopback: true, logLevel: "warn"},
		duration: 3 * time.Second, kinds: kinds, seed: 1, streams: 2, pace: 5 * time.Millisecond,
		report: time.Minute, patience: judgePatience, out: &out,
	}}
}

// TestRun fails if a short run finds a violation, or tests nothing.
func TestRun(t *testing.T) {
	r := shortRun(t, "kill,pause")
	r.cfg.shared, r.cfg.workers, r.cfg.retention, r.cfg.cluster.holds = true, true, true, true
	if err := r.execute(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, v := range r.violations() {
		t.Error(v)
	}
	if s := r.stats; s.applied == 0 || s.reads == 0 || s.leased == 0 || s.named == 0 || s.published == 0 ||
		s.consumed == 0 || s.worked == 0 || s.expired == 0 || s.faults["kill"]+s.faults["pause"] == 0 {
		t.Errorf("nothing was tested: %s", s.line())
	}
}

// TestRollBack fails if a node serves from an old snapshot, or if the documented steps do not
// replace it. There are no clients, so that it is quick.
func TestRollBack(t *testing.T) {
	r, ctx := shortRun(t, "none"), t.Context()
	var err error
	if r.cluster, err = startCluster(ctx, r.cfg.cluster, r.say); err != nil {
		t.Fatal(err)
	}
	defer r.cluster.Close()
	if err := r.createStreams(ctx); err != nil {
		t.Fatal(err)
	}
	s := &scene{cluster: r.cluster, operator: r.newOperator(ctx), streams: r.streams, rand: rand.New(rand.NewPCG(1, 1))}
	if err := takeSnapshot(s); err != nil {
		t.Fatal(err)
	}
	st, err := rollBack(s)
	if err == nil {
		err = st.heal()
	}
	if err != nil {
		t.Fatal(err)
	}
	r.countExits(r.cluster.nodes...)
	for _, v := range r.violations() {
		t.Error(v)
	}
}

// TestDamage fails if the fault finds no table or blob file to damage, or if the node does not get over that.
func TestDamage(t *testing.T) {
	r, ctx := shortRun(t, "damage"), t.Context()
	r.cfg.cluster.flags = []string{"--min-free", "16MiB"} // small memtables, so that the dormant stream reaches the files
	var err error
	if r.cluster, err = startCluster(ctx, r.cfg.cluster, r.say); err != nil {
		t.Fatal(err)
	}
	defer r.cluster.Close()
	if err := r.createStreams(ctx); err != nil {
		t.Fatal(err)
	}
	s := &scene{cluster: r.cluster, operator: r.newOperator(ctx), streams: r.streams, rand: rand.New(rand.NewPCG(1, 1))}
	st, err := damage(s)
	if err == nil {
		err = st.heal()
	}
	if err != nil || !strings.Contains(st.what, ".sst") || !strings.Contains(st.what, ".blob") {
		t.Fatalf("%s: %v", st.what, err)
	}
	r.countExits(r.cluster.nodes...)
	for _, v := range r.violations() {
		t.Error(v)
	}
}
