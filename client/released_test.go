package client_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// TestBesideReleasedInstances_Slow runs services whose instances are of this release and of the last one.
func TestBesideReleasedInstances_Slow(t *testing.T) {
	longtest.Slow(t)
	source := os.Getenv("WALLE_RELEASED_SOURCE")
	if source == "" {
		t.Skip("WALLE_RELEASED_SOURCE does not name a checkout of the last release")
	}
	program := filepath.Join(t.TempDir(), "released")
	main, err := filepath.Abs("testdata/released.go")
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-C", source, "-o", program, main).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name, test := range map[string]func(*fixture, releasedProgram){
		"snapshots": testReleasedSnapshots, "checkpoints": testReleasedCheckpoints, "partitions": testReleasedPartitions,
		"names": testReleasedNames,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newFixture(t), releasedProgram{path: program})
		})
	}
}

// releasedProgram is testdata/released.go.
type releasedProgram struct {
	path        string
	checkpoints bool
	settings    string // follow the connection string
}

// startReleased starts an instance. The result waits for its end, and returns its state or its error.
func (f *fixture) startReleased(program releasedProgram, service ...string) (wait func() string) {
	var state, log strings.Builder
	released := exec.CommandContext(f.ctx, program.path, append([]string{cluster.URL() + program.settings, f.stream}, service...)...)
	released.Stdout, released.Stderr = &state, &log
	if program.checkpoints {
		released.Env = append(os.Environ(), "CHECKPOINTS=1")
	}
	f.ok(released.Start())
	return func() string {
		if released.Wait() != nil {
			return log.String()
		}
		return state.String()
	}
}

func (f *fixture) wantOutput(wait func() string, want string) {
	f.Helper()
	if got := wait(); !strings.Contains(got, want) {
		f.Fatalf("the released instance says %q, want %q", got, want)
	}
}

// testReleasedCheckpoints fails if an instance of one release cannot start from the other's checkpoint or import, or if a
// released one without Fetch goes on without a checkpoint that it needs.
func testReleasedCheckpoints(f *fixture, program releasedProgram) {
	var anna text
	a := f.run(anna.checkpointed(), client.Options{})
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	f.wantOutput(f.startReleased(program), "State.Fetch is nil")
	program.checkpoints = true
	follower := f.startReleased(program)
	f.awaitStandbys(1)
	f.ok(a.Resign(f.ctx))
	f.wantOutput(follower, "abR")
	f.wantState(a, &anna, "abR")
	f.wantFetched("abR")

	f = newFixture(f.TB)
	_, err := f.client().ImportCheckpoint(f.ctx, f.stream, []byte("old"), client.Options{})
	f.ok(err)
	f.wantOutput(f.startReleased(program), "oldR")

	f = newFixture(f.TB) // an import that has not got to its trim
	role := fmt.Sprint("importer", streams.Add(1))
	f.exec("CREATE ROLE "+role+" LOGIN", "GRANT INSERT, SELECT ON %s TO "+role)
	config, err := pgx.ParseConfig(cluster.URL())
	f.ok(err)
	config.RuntimeParams["role"] = role
	c := client.NewFromConfig(config)
	defer c.Close()
	_, err = c.ImportCheckpoint(f.ctx, f.stream, []byte("old"), client.Options{})
	f.fails(err, nil, "42501")
	f.wantFetched("old")
	f.wantOutput(f.startReleased(program), "oldR")
}

// testReleasedPartitions fails if a released instance is not listed, or cannot take a partition over with its checkpoints.
func testReleasedPartitions(f *fixture, program releasedProgram) {
	var state text
	anna, _ := f.instance("anna", client.Options{})
	a := f.add(anna, state.checkpointed())
	f.awaitLead(a)
	f.propose(a, "a", "b")
	f.ok(a.Snapshot(f.ctx))
	program.checkpoints = true
	released := f.startReleased(program, f.stream)
	f.until("anna lists it", func() bool {
		all := anna.Instances()
		return len(all) == 2 && slices.Equal(all[1].Partitions, []client.InstancePartition{{Stream: f.stream, Ready: true}})
	})
	f.ok(anna.HandOver(f.ctx))
	f.wantOutput(released, "abR")
	f.wantState(a, &state, "abR")
	f.wantFetched("abR")
}

// testReleasedSnapshots fails if a released instance cannot start from an import or a replaced snapshot, or cannot take
// turns with a partition.
func testReleasedSnapshots(service *fixture, program releasedProgram) {
	f := service.part(0)
	_, err := f.client().Import(f.ctx, f.stream, writing("old", nil), client.Options{Create: true})
	f.ok(err)
	f.wantOutput(f.startReleased(program), "only service") // this release has created the stream
	program.settings = "&walle_client.service=*"
	anna := service.join("anna", 1, long)
	a := anna.replicas[0]
	takeTurn := func(want string) {
		f.Helper()
		released := f.startReleased(program)
		f.awaitStandbys(1)
		f.propose(a, "a")
		f.ok(a.Resign(f.ctx))
		if got := released(); got != want {
			f.Fatalf("the released instance has %q, want %q", got, want)
		}
		f.awaitLead(a)
		f.wantState(a, anna.texts[0], want)
	}
	f.awaitLead(a)
	takeTurn("oldaR")
	f.exec("SET walle_client.service = '*'", "TRIM STREAM %s BEFORE now()")
	f.awaitSnapshot()
	takeTurn("oldaRaR")
	ben := service.join("ben", 1, long)
	f.wantState(ben.replicas[0], ben.texts[0], "oldaRaR")
}

// testReleasedNames fails if a released instance cannot run beside a version with names, if Upgrade overlooks it, or if it
// goes on afterwards.
func testReleasedNames(f *fixture, program releasedProgram) {
	f.wantOutput(f.startReleased(program), "R")
	var first, second text
	leader := f.run(first.named(first.state(), "add"), client.Options{}) // unlike a partition, it hands nothing over
	f.propose(leader, "a")
	f.refusesCall(leader, "add")
	f.ok(leader.Snapshot(f.ctx))
	anna, _ := f.instance("anna", client.Options{})
	f.add(anna, second.named(second.state(), "add"))
	released := f.startReleased(program, f.stream)
	f.until("anna lists it", func() bool { all := anna.Instances(); return len(all) == 2 && len(all[1].Partitions) == 1 })
	f.fails(anna.Upgrade(f.ctx), client.ErrOutdated, `instance "released" lacks "add"`)
	f.ok(anna.Remove(f.stream))
	f.ok(leader.Close())
	f.wantOutput(released, "RaR")

	a := f.add(anna, second.named(second.state(), "add"))
	f.awaitLead(a)
	follower := f.startReleased(program)
	f.awaitStandbys(1)
	f.until("the released instance no longer counts", func() bool { return anna.Upgrade(f.ctx) == nil })
	f.wantOutput(follower, "was not written by Replicate")
	f.call(a, "add", "b")
	f.ok(a.Snapshot(f.ctx))
	f.wantOutput(f.startReleased(program), "no snapshot covers them")
	f.wantState(a, &second, "RaRb")
}
