package main

import (
	"errors"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/workload/example"
	"github.com/walle-log/walle/tools/nemesis/workload/pgbench"
	"github.com/walle-log/walle/tools/rig"
)

// program returns the walle that all tests share, since linking it takes longer than most of them.
var program func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "nemesis")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	program = sync.OnceValues(func() (string, error) { return rig.Program(dir) })
	m.Run()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// nemesis runs a schedule with short faults and, unless the flags say otherwise, without privileges.
func nemesis(t *testing.T, schedule, flags string) (_ *campaign.Report, printed string) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	var out strings.Builder
	cfg, err := configure(strings.Fields(schedule+" -loopback -disk 0 -spares 0 -seed 1 -fault-time 500ms -pace 20ms -patience 2m "+flags), &out)
	must(t, err)
	cfg.Nodes.Program, err = program()
	must(t, err)
	report, err := campaign.Execute(t.Context(), cfg)
	t.Log(&out)
	must(t, err)
	return report, out.String()
}

// TestRun_Slow fails if a short run finds a violation, or tests nothing.
func TestRun_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	report, _ := nemesis(t, "listed", "-workloads writers,shared,retention,names -streams 2 -proxy -faults kill,pause,buffer")
	for _, what := range []string{"entries acknowledged", "reads", "reads under a lease", "statements of clerks",
		"entries published", "entries consumed", "entries worked", "entries expired", "fault kill", "fault pause", "fault buffer"} {
		if report.Count(what, 0) == 0 {
			t.Errorf("the run has had no %s", what)
		}
	}
}

// TestRollBack_Slow fails if a node serves from an old snapshot, or if the documented steps do not replace it.
func TestRollBack_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	nemesis(t, "listed", "-workloads feed -rate 10 -faults rollback")
}

// TestMoves_Slow fails if a kill after any step of a partition's move loses data.
func TestMoves_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	report, _ := nemesis(t, "listed", "-workloads moves -faults moves-*")
	if report.Count("fetches of moved partitions", 0) == 0 {
		t.Error("no partition was fetched")
	}
}

// TestDamage_Slow fails if the fault finds no table or blob file to damage, or if the node does not get over that. With
// a small reserve the memtables are small too, so that the stream reaches the files.
func TestDamage_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	_, printed := nemesis(t, "listed", "-workloads dormant -faults damage -node-flags=--min-free=16MiB")
	if !strings.Contains(printed, ".sst") || !strings.Contains(printed, ".blob") {
		t.Error("no table or no blob file was damaged")
	}
}

// TestPlantedFaults_Slow fails if a workload or the drill does not notice its planted fault. Most of them have to build
// a program, or need root.
func TestPlantedFaults_Slow(t *testing.T) {
	longtest.Slow(t)
	const partitions = " -loopback=false -fault-time 6s -lease 1s -pace 10ms"
	for _, c := range []struct {
		workloads, schedule, flags string
		long                       bool
	}{
		{"archive,idle-queue", "listed", "-faults= -archive dir", false},
		{"jobs", "listed", "-faults jobs-outage -fault-time 1s", true},
		{"moves", "listed", "-faults moves-add,moves-delete,moves-delete,moves-delete,moves-delete", true},
		{"subscribe", "listed", "-faults= -subscriptions 1", true},
		{"feed", "drill", "-faults kill -rules ../../deploy/prometheus/alerts.yml", true},
		{"cargo", "listed", "-layout fleet -disk 48 -fill 25 -faults=" + partitions, true},
		{"shared", "island", "-faults kill-all -duration 10s" + partitions, true}, // a sequencer that runs needs no catalog
		{"sqlite", "listed", "-faults sqlite-isolate,sqlite-isolate" + partitions, true},
		{"kv", "listed", "-faults kv-isolate,kv-isolate,kv-isolate" + partitions, true},
		{"pgbench", "listed", "-faults pg-lose-primary" + partitions + " -lease 2s", true},
		{"outbox", "listed", "-faults pg-lose-primary,pg-lose-primary" + partitions + " -lease 5s", true},
	} {
		t.Run(c.workloads, func(t *testing.T) {
			if c.long {
				longtest.Only(t)
			}
			if strings.Contains(c.flags, partitions) && os.Geteuid() != 0 {
				installed.Need(t, errors.New("network namespaces need root"))
			}
			nemesis(t, c.schedule, "-mutant -workloads "+c.workloads+" "+c.flags)
		})
	}
}

// TestPatches fails if the line that a planted fault changes is gone.
func TestPatches(t *testing.T) {
	for _, p := range []*rig.Patch{example.KV.Mutant, example.SQLite.Mutant, pgbench.Mutant, pgbench.OutboxMutant} {
		if _, err := p.Apply("../.."); err != nil {
			t.Error(err)
		}
	}
}

// TestFlags fails if a command line that would test less than it seems to is accepted.
func TestFlags(t *testing.T) {
	for _, line := range []string{"sturm", "-seed 1 storms", "upgrade", "-old walle", "-workloads kv,kv", "-archive yes", "-nodes 2",
		"-layout flat", "island -layout fleet", "replace -layout fleet", "fleet -fill 100"} {
		if _, err := configure(strings.Fields(line), io.Discard); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}

// TestRecovered fails if a request from before a fault counts as recovery from it.
func TestRecovered(t *testing.T) {
	r := &campaign.Run{Report: campaign.NewReport(io.Discard)}
	p := r.Track("s")
	p.Hit("kill", 10*time.Second)
	for _, c := range []struct{ sent, recoveries int }{{9, 0}, {12, 1}, {13, 1}} {
		p.Succeeded(time.Duration(c.sent) * time.Second)
		if got := len(r.Times("recovery from kill")); got != c.recoveries {
			t.Errorf("%d recoveries after a request at %d s, want %d", got, c.sent, c.recoveries)
		}
	}
}
