package slt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Target is a system to run scripts against.
type Target struct {
	System   string // walle or postgresql
	Protocol Protocol
	Nodes    int
	// Open connects to a node, numbered from 1.
	Open func(ctx context.Context, node int) (Session, error)
	// Act kills, starts, stops, pauses or resumes a node; it is nil if the tests do not control the nodes.
	Act func(ctx context.Context, node int, action string, flags ...string) error

	// Borrowed says that the cluster may have streams that matter. The directive stream then drops only what it has
	// created itself, and does so at the end of the script too.
	Borrowed bool
	// Timeout, unless 0, limits the wait for an answer, for a notice, and for a query with retry to agree.
	Timeout time.Duration
	// StopsAt, unless nil, reports whether a script ends at a problem although it could go on.
	StopsAt func(Kind) bool
}

// Tags are what skipif and onlyif see.
func (t Target) Tags() map[string]bool {
	return map[string]bool{
		t.System: true, string(t.Protocol): true, "one": t.Nodes == 1, "three": t.Nodes == 3,
	}
}

// The limits of a record, unless Target.Timeout is set. A record that reaches one of them is a problem of its script.
const (
	answerTimeout = 60 * time.Second // for one answer
	retryTimeout  = 20 * time.Second // for a query with retry, or a notice
)

const retryPause = 20 * time.Millisecond

// within returns a context that ends after a timeout, with a cause that names it.
func within(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
}

// A runner runs one script. One goroutine uses it. Only async records run in goroutines of their own.
type runner struct {
	target   Target
	script   *Script
	tags     map[string]bool
	sessions map[string]*session
	current  string
	vars     map[string]string
	labels   map[string][]string
	paused   map[int]bool // the paused nodes
	hashOver int
	problems []Problem
	stopped  bool         // a problem has ended the script
	checked  map[int]bool // the lines of the statements, queries and notices that have run
	own      ownStreams
	inLoop   bool
}

// RunScript runs a script against target.
func RunScript(ctx context.Context, target Target, script *Script) Report {
	r := &runner{
		target: target, script: script, tags: target.Tags(), current: defaultSession,
		sessions: map[string]*session{}, vars: map[string]string{}, labels: map[string][]string{}, paused: map[int]bool{},
		own: ownStreams{}, checked: map[int]bool{},
	}
	r.records(ctx, script.Records)
	r.closeAll(context.WithoutCancel(ctx))
	return Report{Problems: r.problems, Checked: len(r.checked), Skipped: script.Checks() - len(r.checked)}
}

// errHalt ends a script early, without counting as a problem.
var errHalt = errors.New("halt")

// records runs recs and reports whether the script goes on after them.
func (r *runner) records(ctx context.Context, recs []Record) bool {
	for _, rec := range recs {
		if !rec.guarded(r.tags) {
			continue
		}
		err := context.Cause(ctx)
		if err == nil {
			err = r.record(ctx, rec)
		}
		if errors.Is(err, errHalt) {
			return false
		}
		if err != nil {
			// Stop here: after a record that could not even be run, later failures would only confuse.
			_ = r.stop(Problem{Line: rec.Line, Kind: Broken, Complaint: err.Error()})
			return false
		}
	}
	return true
}

func (r *runner) add(p Problem) {
	p.File = r.script.Name
	r.problems = append(r.problems, p)
}

// stop adds a problem that ends the script, and returns errHalt.
func (r *runner) stop(p Problem) error {
	r.add(p)
	r.stopped = true
	return errHalt
}

// differs adds a problem after which the script can go on. It returns errHalt if the target does not want that.
func (r *runner) differs(p Problem) error {
	if r.target.StopsAt != nil && r.target.StopsAt(p.Kind) {
		return r.stop(p)
	}
	r.add(p)
	return nil
}

// record runs one record. It returns an error only if the script cannot go on.
func (r *runner) record(ctx context.Context, rec Record) error {
	switch step := rec.Step.(type) {
	case Run:
		return r.run(ctx, rec, r.expand(step))
	case Loop:
		return r.loop(ctx, step)
	case Let:
		return r.let(ctx, rec, step)
	case Halt:
		return errHalt
	case HashThreshold:
		r.hashOver = step.N
	case Connection:
		return r.connection(ctx, Connection{r.subst(step.Name), step.Node})
	case Reconnect:
		return r.reconnect(ctx, Reconnect{r.subst(step.Name), step.Node})
	case Stream:
		return r.stream(ctx, rec.Line, step)
	case Notice:
		return r.notice(ctx, rec, step)
	case Await:
		return r.await(ctx, r.subst(step.Session))
	case Cancel:
		return r.cancel(ctx, r.subst(step.Session))
	case Nodes:
		if r.target.Act == nil || r.target.Nodes != step.N {
			return errHalt
		}
	case NodeAction:
		return r.act(ctx, step)
	default:
		return fmt.Errorf("no way to run a %T", step)
	}
	return nil
}

func (r *runner) act(ctx context.Context, a NodeAction) error {
	if r.target.Act == nil {
		return fmt.Errorf("the nodes of this target are not ours to %s", a.Action)
	}
	if err := r.target.Act(ctx, a.Node, a.Action, a.Flags...); err != nil {
		return err
	}
	r.paused[a.Node] = a.Action == "pause"
	if a.Action == "join" {
		r.target.Nodes = max(r.target.Nodes, a.Node) // from here on sessions can be opened there
	}
	return nil
}

func (r *runner) run(ctx context.Context, rec Record, run Run) error {
	s, err := r.idleSession(ctx)
	if err != nil {
		return err
	}
	if rec.Async {
		ctx, abandon := context.WithCancel(ctx)
		s.pending = &pending{rec: rec, run: run, done: make(chan outcome, 1), abandon: abandon}
		go func(p *pending) {
			defer abandon()
			p.done <- s.ask(ctx, run)
		}(s.pending)
		return nil
	}
	out := s.ask(ctx, run)
	if rows, ok := run.Expect.(Rows); ok && rows.Retry {
		out = r.retry(ctx, s, run, out)
	}
	return r.check(rec, run, out)
}

// retry runs a query again until its outcome agrees or the time is over.
func (r *runner) retry(ctx context.Context, s *session, run Run, out outcome) outcome {
	// An attempt may outlast this limit, because interrupting the attempt would close the connection.
	over := time.After(cmp.Or(r.target.Timeout, retryTimeout))
	pause := time.NewTicker(retryPause)
	defer pause.Stop()
	for out.err == nil {
		if complaint, _ := judge(run.Expect, out.res, r.hashOver); complaint == "" {
			return out
		}
		select {
		case <-over:
			return out
		case <-pause.C:
		}
		out = s.ask(ctx, run)
	}
	return out
}

// check compares an outcome with what the record expects.
func (r *runner) check(rec Record, run Run, out outcome) error {
	r.checked[rec.Line] = true
	p := Problem{Line: rec.Line, SQL: run.SQL, Kind: Failed}
	if out.err != nil {
		p.Complaint = out.err.Error()
		return r.stop(p) // the session is of no more use
	}
	var actual []string
	if p.Complaint, actual = judge(run.Expect, out.res, r.hashOver); p.Complaint == "" {
		return r.checkLabel(rec, run, actual)
	}
	if strings.HasPrefix(out.res.Error, connectionLost) {
		p.Kind = Broken
		return r.differs(p)
	}
	if edits := editOf(rec.Line, run, out.res, actual); !r.inLoop && !slices.ContainsFunc(edits, r.script.damages) {
		p.edits = edits
	}
	if _, mustFail := run.Expect.(Failure); p.edits != nil && mustFail == out.res.Failed {
		p.Kind = Outdated
	}
	return r.differs(p)
}

// checkLabel compares the rows of a query with those of the previous query that has its label.
func (r *runner) checkLabel(rec Record, run Run, actual []string) error {
	rows, ok := run.Expect.(Rows)
	if !ok || rows.Label == "" {
		return nil
	}
	before, known := r.labels[rows.Label]
	r.labels[rows.Label] = actual
	if !known || slices.Equal(before, actual) {
		return nil
	}
	complaint := "differs from the earlier result labelled " + rows.Label + "\n" + diff(before, actual)
	return r.differs(Problem{Line: rec.Line, SQL: run.SQL, Kind: Failed, Complaint: complaint})
}

func (r *runner) loop(ctx context.Context, l Loop) error {
	nested := r.inLoop
	r.inLoop = true
	defer func() { r.inLoop = nested; delete(r.vars, l.Var) }()
	for i := l.From; i < l.To; i++ {
		r.vars[l.Var] = strconv.Itoa(i)
		if !r.records(ctx, l.Body) {
			return errHalt
		}
	}
	return nil
}

func (r *runner) let(ctx context.Context, rec Record, l Let) error {
	s, err := r.idleSession(ctx)
	if err != nil {
		return err
	}
	sql := r.subst(l.SQL)
	out := s.ask(ctx, Run{SQL: sql})
	last := out.res.Columns - 1
	var complaint string
	switch {
	case out.err != nil:
		complaint = out.err.Error()
	case out.res.Failed:
		complaint = out.res.Error
	case len(out.res.Rows) != 1 || last < 0 || last > 0 && !l.Last || out.res.Rows[0][last] == nil:
		complaint = "the query does not yield one value"
	default:
		r.vars[l.Var] = *out.res.Rows[0][last]
		return nil
	}
	return r.stop(Problem{Line: rec.Line, SQL: sql, Kind: Failed, Complaint: "let " + l.Var + ": " + complaint})
}
