package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/walle-log/walle/internal/statelog"
)

// Import makes existing data the first state of a stream, before any instance replicates it. write writes the data as
// a snapshot, which each instance then gets through State.Restore. An instance that has the data already can pass the
// returned position as State.Applied instead. After an import the log is no longer empty, so the names in
// State.Commands are enabled only by Upgrade.
//
// Import fails with ErrNotEmpty if the stream has a command or a complete import, and with ErrNotLeader while another
// program holds it. After any other error, call it again: the data is imported whole or not at all. With Options.Create it
// creates an independent stream. The role needs INSERT, SELECT and TRUNCATE.
func (c *Client) Import(ctx context.Context, name string, write func(io.Writer) error, opts Options) (Position, error) {
	if write == nil {
		return Position{}, errors.New("the function that writes the data is nil")
	}
	return c.importFrom(ctx, name, State{Snapshot: func() (func(io.Writer) error, error) { return write, nil }}, opts)
}

// ImportCheckpoint is like Import for data that stays where it is. Each instance gets it through State.Fetch, with this
// reference and the returned position.
func (c *Client) ImportCheckpoint(ctx context.Context, name string, reference []byte, opts Options) (Position, error) {
	if err := checkReference(reference); err != nil {
		return Position{}, err
	}
	checkpoint := func(_ context.Context, at Position) (Position, []byte, error) { return at, reference, nil }
	return c.importFrom(ctx, name, State{Checkpoint: checkpoint}, opts)
}

func (c *Client) importFrom(ctx context.Context, name string, source State, opts Options) (Position, error) {
	r := newReplica(c, stream(name), source, opts)
	r.machine.vocabulary.knowsAll = true
	r.opts.NoWait, r.opts.SnapshotBytes = true, -1
	r.ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(errReplicaClosed)
	taken, err := runImport(r, opts.Create)
	if err != nil {
		return Position{}, fmt.Errorf("import into stream %q: %w", name, err)
	}
	return Position{r.machine.fingerprint, taken.Entry, taken.Term}, nil
}

// runImport makes a replica the leader for the duration of one import.
func runImport(r *Replica, create bool) (mark, error) {
	err := r.client.ask(r.ctx, r.stream, func(conn *conn) error { return r.ensureBytes(conn, create) })
	if err != nil {
		return mark{}, err
	}
	if err := r.open(r.ctx, false); err != nil {
		return mark{}, err
	}
	if err := checkEmpty(r); err != nil { // so that a running service gives ErrNotEmpty too
		return mark{}, err
	}
	claim, err := r.client.Campaign(r.ctx, string(r.stream), r.opts)
	if err != nil {
		return mark{}, err
	}
	var reigning sync.WaitGroup
	defer reigning.Wait()
	defer claim.resignSoon()
	if err := checkEmpty(r); err != nil {
		return mark{}, err
	}
	g := newReign(r, claim)
	r.reign.Store(g)
	reigning.Go(func() { g.run(claim.Context()) })
	if r.machine.state.Checkpoint != nil {
		return g.importState(r.ctx, []byte(statelog.ImportReferenceHeader))
	}
	return g.importState(r.ctx, []byte(statelog.ImportHeader))
}

// checkEmpty reads the log, and fails if it contains anything except the remains of failed imports and the entries
// that enable names.
func checkEmpty(r *Replica) error {
	err := r.consume(r.ctx, present)
	if errors.Is(err, ErrTrimmed) || errors.Is(err, ErrNotEmpty) {
		return ErrNotEmpty
	}
	return err
}

// importState appends a snapshot to a log without commands, and otherwise returns ErrNotEmpty.
//
//	1 opening │ 2 anchor │ 3 part │ 4 part │ 5 end (entry 2)
//
// The opening is the first entry of an import. importState trims it at the end, so that a new instance starts at
// the snapshot. Commands wait meanwhile, since another instance would apply them to an empty state.
func (g *reign) importState(ctx context.Context, opening []byte) (mark, error) {
	if err := g.acquire(ctx, g.snapshotting); err != nil {
		return mark{}, err
	}
	defer func() { <-g.snapshotting }()
	if err := g.lock(ctx); err != nil {
		return mark{}, err
	}
	defer g.unlock()
	if err := g.awaitApplied(ctx); err != nil {
		return mark{}, err
	}
	if g.replica.machine.lastApplied().Entry > 0 {
		return mark{}, ErrNotEmpty
	}
	w := &snapshotWriter{ctx: ctx, submit: g.submitInTurn, hash: sha256.New()}
	taken, err := g.writeSnapshot(w, opening, anchor())
	if err != nil {
		return mark{}, err
	}
	return taken, g.trim(ctx, taken)
}
