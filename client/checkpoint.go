package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/walle-log/walle/internal/statelog"
)

// A checkpoint is a snapshot whose data the program keeps. The log has only its mark, with a reference:
//
//	… 40 command │ 41 command │ 42 command │ 43 mark (entry 41) │ 44 command …
//	  ▲ asked for  ▲ made durable                                 ▲ a Fetch from a peer may arrive here
//
// The program chooses the position that it makes durable, and the position at which a Fetch arrives. So both are
// compared with the log before anything relies on them.

const maxReferenceBytes = 64 << 10

func checkReference(reference []byte) error {
	if len(reference) > maxReferenceBytes {
		return fmt.Errorf("a reference of %d bytes exceeds the limit of %d bytes", len(reference), maxReferenceBytes)
	}
	return nil
}

// FromScratch reports whether the State.Checkpoint call that received ctx must write a full checkpoint, because
// earlier ones may be damaged or lost. That is the case for [Replica.Snapshot], and after an instance has failed
// to fetch the last checkpoint.
func FromScratch(ctx context.Context) bool { return ctx.Value(fromScratchKey{}) != nil }

type fromScratchKey struct{}

func withFromScratch(ctx context.Context) context.Context {
	return context.WithValue(ctx, fromScratchKey{}, true)
}

// writeCheckpoint takes a checkpoint, and appends its mark. The caller must hold g.snapshotting.
func (g *reign) writeCheckpoint(w *snapshotWriter) error {
	if err := g.checkpoint(w.ctx, &w.mark); err != nil {
		return err
	}
	_, err := w.commit(w.mark.encode())
	if hasCode(err, codeDiskFull) && g.allowsTrim(w.mark) {
		err = g.commitToFullLog(w.ctx, w.mark)
	}
	return err
}

// allowsTrim reports whether a new mark would let the leader trim commands that it had to keep so far. Only such a
// mark may use the little space that a full log still accepts.
func (g *reign) allowsTrim(next mark) bool {
	m := g.replica.machine
	if m.lastApplied().Entry == 0 { // an import
		return false
	}
	return next.Entry > m.lastSeen().Entry || g.schedule.urgent.Load()
}

// commitToFullLog appends a mark even though that exceeds the quota, or uses the disks' reserve. It first waits
// for the commands in flight, because the refusal of one command would fail all appends behind it.
func (g *reign) commitToFullLog(ctx context.Context, m mark) error {
	if err := g.lock(ctx); err != nil {
		return err
	}
	defer g.unlock()
	if err := g.awaitApplied(ctx); err != nil {
		return err
	}
	sent, err := g.submitInTurn(ctx, &series{freesSpace: true}, m.encode())
	if err != nil {
		return err
	}
	_, err = sent.wait(ctx)
	return err
}

// checkpoint calls State.Checkpoint, and completes next with the result.
func (g *reign) checkpoint(ctx context.Context, next *mark) error {
	r := g.replica
	var asked Position
	err := g.capture(next, func() error {
		asked = r.machine.known
		return nil
	})
	if err != nil {
		return err
	}
	if asked.Entry == 0 { // an import
		asked = next.statePosition(r.machine.fingerprint)
	}
	ctx, cancel := either(ctx, g.claim.Context())
	defer cancel()
	at, reference, err := r.machine.state.Checkpoint(ctx, asked)
	if err == nil {
		err = errors.Join(checkReference(reference), r.checkReached(ctx, asked, at))
	}
	if err != nil {
		return fmt.Errorf("take a checkpoint: %w", err)
	}
	next.StateEntry, next.StateTerm, next.Reference = at.Entry, at.Term, string(reference)
	if at.Entry > next.Entry {
		next.Entry, next.Term = at.Entry, at.Term
	}
	return nil
}

// checkReached returns an error unless the position at equals the position asked, or is a later position that a state
// of this log can have.
func (r *Replica) checkReached(ctx context.Context, asked, at Position) error {
	switch {
	case at == asked:
		return nil
	case at.Entry < asked.Entry:
		return fmt.Errorf("the state is at entry %d, and entry %d is needed", at.Entry, asked.Entry)
	case at.Stream != asked.Stream || at.Term == 0:
		return r.stream.diverged("%+v is not one of its positions", at)
	}
	e, err := r.client.Get(ctx, string(r.stream), at)
	if kind := statelog.Parse(e.Data).Kind; err == nil && (kind == statelog.FirstPart || kind == statelog.MiddlePart) {
		return r.stream.diverged("entry %d lies within a command", at.Entry)
	}
	return err
}
