package slt

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// A session is a Session, together with the work that the script has started on it.
type session struct {
	Session
	node    int
	timeout time.Duration // for one answer
	pending *pending      // the async record that it is busy with
}

type pending struct {
	rec     Record
	run     Run
	done    chan outcome       // has capacity 1
	abandon context.CancelFunc // ends the record, and with it the connection
}

type outcome struct {
	res Result
	err error
}

const defaultSession = "default"

func (s *session) ask(ctx context.Context, run Run) outcome {
	ctx, cancel := within(ctx, s.timeout)
	defer cancel()
	res, err := s.Exec(ctx, run.SQL, run.Args)
	return outcome{res, err}
}

// must runs a statement of the runner itself, which has to succeed.
func (s *session) must(ctx context.Context, sql string, args ...*string) (Result, error) {
	out := s.ask(ctx, Run{SQL: sql, Args: args})
	switch {
	case out.err != nil:
		return Result{}, fmt.Errorf("%s: %w", sql, out.err)
	case out.res.Failed:
		return Result{}, fmt.Errorf("%s: %s", sql, out.res.Error)
	}
	return out.res, nil
}

// all runs statements that must succeed.
func (s *session) all(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if _, err := s.must(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

// session returns the named session. A new session is opened on the given node or, if that number is 0, on the next
// node in turn.
func (r *runner) session(ctx context.Context, name string, node int) (*session, error) {
	if s, ok := r.sessions[name]; ok {
		return s, nil
	}
	if name != defaultSession && node == 0 {
		// Open the default session first, so that the other sessions begin with the second node.
		if _, err := r.session(ctx, defaultSession, 1); err != nil {
			return nil, err
		}
		node = len(r.sessions) + 1
	}
	s, err := r.open(ctx, r.wrap(max(node, 1)))
	if err != nil {
		return nil, fmt.Errorf("session %s %w", name, err)
	}
	r.sessions[name] = s
	return s, nil
}

// wrap maps a script's node number to a node of the target, which may have fewer nodes.
func (r *runner) wrap(node int) int { return (node-1)%r.target.Nodes + 1 }

func (r *runner) open(ctx context.Context, node int) (*session, error) {
	timeout := cmp.Or(r.target.Timeout, answerTimeout)
	ctx, cancel := within(ctx, timeout)
	defer cancel()
	opened, err := r.target.Open(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("on node %d: %w", node, err)
	}
	return &session{Session: opened, node: node, timeout: timeout}, nil
}

// idleSession returns the current session, which must not have an async record.
func (r *runner) idleSession(ctx context.Context) (*session, error) {
	s, err := r.session(ctx, r.current, 0)
	if err == nil && s.pending != nil {
		return nil, fmt.Errorf("session %s is busy with the async record of line %d", r.current, s.pending.rec.Line)
	}
	return s, err
}

// connection switches to a session. It refuses a session that is open on another node than the script says, because a
// fault of that node would then miss the session.
func (r *runner) connection(ctx context.Context, c Connection) error {
	r.current = c.Name
	s, err := r.session(ctx, c.Name, c.Node)
	if err == nil && c.Node != 0 && s.node != r.wrap(c.Node) {
		return fmt.Errorf("session %s is open on node %d; to move it, write: reconnect %[1]s %[3]d", c.Name, s.node, c.Node)
	}
	return err
}

func (r *runner) reconnect(ctx context.Context, c Reconnect) error {
	r.current = c.Name
	if _, ok := r.sessions[c.Name]; ok {
		old, err := r.idleSession(ctx)
		if err != nil {
			return err
		}
		c.Node = cmp.Or(c.Node, old.node)
		closeSession(ctx, old)
		delete(r.sessions, c.Name)
	}
	_, err := r.session(ctx, c.Name, c.Node)
	return err
}

// closeSession ends a session. It ignores errors, because a connection that is already broken is no fault of the
// script.
func closeSession(ctx context.Context, s Session) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = s.Close(ctx)
}

func (r *runner) notice(ctx context.Context, rec Record, n Notice) error {
	s, err := r.idleSession(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := within(ctx, cmp.Or(r.target.Timeout, retryTimeout))
	defer cancel()
	r.checked[rec.Line] = true
	if err := s.AwaitNotice(ctx, r.substPattern(n.Pattern)); err != nil {
		return r.stop(Problem{Line: rec.Line, Kind: Failed, Complaint: err.Error()})
	}
	return nil
}

func (r *runner) await(ctx context.Context, name string) error {
	s, ok := r.sessions[name]
	if !ok || s.pending == nil {
		return fmt.Errorf("session %s has no async record", name)
	}
	p := s.pending
	s.pending = nil
	return r.check(p.rec, p.run, <-p.done)
}

// cancel repeats the cancel request until the record ends, because the server ignores a request that arrives
// before the statement has begun.
func (r *runner) cancel(ctx context.Context, name string) error {
	s, ok := r.sessions[name]
	if !ok || s.pending == nil {
		return fmt.Errorf("session %s has no async record", name)
	}
	ctx, cancel := within(ctx, s.timeout)
	defer cancel()
	again := time.NewTicker(retryPause)
	defer again.Stop()
	for {
		if err := s.Cancel(ctx); err != nil {
			return fmt.Errorf("cancel session %s: %w", name, err)
		}
		select {
		case out := <-s.pending.done:
			s.pending.done <- out // put the outcome back, so that a later await finds it
			return nil
		case <-again.C:
		}
	}
}

// closeAll ends the sessions, and any async records that were never awaited. It first resumes paused nodes, which
// would otherwise never answer the next script.
func (r *runner) closeAll(ctx context.Context) {
	for node, paused := range r.paused {
		if !paused {
			continue
		}
		if err := r.target.Act(ctx, node, "resume"); err != nil {
			r.add(Problem{Kind: Broken, Complaint: err.Error()})
		}
	}
	for _, s := range r.sessions {
		if p := s.pending; p != nil {
			p.abandon()
			<-p.done
			if !r.stopped {
				r.add(Problem{Line: p.rec.Line, SQL: p.run.SQL, Kind: Broken, Complaint: "async, but never awaited"})
			}
		}
		closeSession(ctx, s)
	}
	r.dropOwn(ctx)
}
