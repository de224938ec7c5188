package campaign

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A Workload is a set of clients with their checks. Several workloads share a run, so each must use its own names.
type Workload interface {
	// Prepare creates what the clients need, before any fault. Only Prepare may add streams, services and faults.
	Prepare(ctx context.Context, r *Run) error
	// Work runs the clients until ctx ends. They report violations to Run.Fail, or in a Record.
	Work(ctx context.Context)
	// Judge checks the outcome, after all faults and clients have ended.
	Judge(ctx context.Context) error
}

// A Recoverer is a workload that has to wait for more than its Progress after the last fault. Its clients are still
// running when Recover is called.
type Recoverer interface {
	Recover(ctx context.Context) error
}

// A Provoker is a workload that starts a delicate operation just before each fault. In a storm, calls may overlap.
type Provoker interface {
	Provoke(ctx context.Context)
}

// A Record is a workload's history. If it has a method Write(io.Writer) error, a failed run saves it.
type Record interface {
	Violations() []string
}

// A Stream is a workload's stream that faults may move, verify and archive.
type Stream struct {
	Name     string
	Replicas int
	Local    string // the option that evicts entries if the run has an archive, such as "local_bytes = '16kB'"
	Reread   bool   // clients read its old entries, so the run fails unless the archive is read

	Recoverable bool // its clients and checks go on after a recovery that loses nothing
}

// AddStream runs the statements that create a stream, and registers the stream for the faults. The statements must be
// safe to repeat.
func (r *Run) AddStream(ctx context.Context, s Stream, statements ...string) error {
	r.streams = append(r.streams, s)
	if r.Nodes.Home != "" {
		statements = append(statements, "ALTER STREAM "+s.Name+" SET (regions = '{"+r.Nodes.Home+"}')")
	}
	if r.Archive != "" {
		statements = append(statements, s.limit()...)
	}
	return r.Operator(ctx).Anywhere("create "+s.Name, rig.Exec(statements...))
}

// AddFaults offers more faults to the schedule.
func (r *Run) AddFaults(faults ...Fault) { r.faults = append(r.faults, faults...) }

// Watch adds a record to the run, so that the record's violations count as the run's.
func (r *Run) Watch(record Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.records = append(r.records, record)
}

// Plant reports whether the caller should plant its fault: a deliberate bug that tests the caller's own check. If so,
// the run passes only if it finds a violation whose text contains symptom. Call Plant before the schedule ends, and
// not from Work.
func (r *Run) Plant(symptom string) bool {
	if r.Mutant {
		r.symptoms = append(r.symptoms, symptom)
	}
	return r.Mutant
}

// Build compiles a command of the source tree, and returns the program. The patch may be nil.
func (r *Run) Build(command string, patch *rig.Patch) (string, error) {
	program := r.Site.Path(filepath.Base(command) + ".program")
	return program, rig.Build(command, program, patch)
}

// Rand returns the random numbers of one client. They depend only on the seed and the name.
func (r *Run) Rand(name string) *rand.Rand {
	return rand.New(rand.NewPCG(r.Seed, history.Digest([]byte(name))))
}

// Rest pauses a client for a random time. The average pause is Config.Pace multiplied by the given number. It returns
// false if ctx has ended.
func (r *Run) Rest(ctx context.Context, paces int) bool {
	return backoff.Sleep(ctx, rand.N(2*time.Duration(paces)*r.Pace)) && ctx.Err() == nil
}

// Refused counts an error that a client got. An error that indicates a bug in WALLE is a violation.
func (r *Run) Refused(what string, err error) {
	r.Count("refused "+what+" "+rig.Code(err), 1)
	r.checkSpace(what, err)
	if rig.IsBug(err) {
		r.Fail("%s: %v", what, err)
	}
}
