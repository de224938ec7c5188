package client

import (
	"context"
	"errors"
	"fmt"
)

// A checkpoint is a snapshot whose data the program keeps. The log has only its mark, with a reference:
//
//	… 40 command │ 41 command │ 42 command │ 43 mark (entry 41) │ 44 command …
//	  ▲ asked for  ▲ made durable                                 ▲ a Fetch from a peer may arrive here
//
// The program chooses the last two positions, so both are compared with the log before anything relies on them.

const maxReferenceBytes = 64 << 10

func checkReference(reference []byte) error {
	if len(reference) > maxReferenceBytes {
		return fmt.Errorf("a reference of %d bytes exceeds the limit of %d bytes", len(reference), maxReferenceBytes)
	}
	return nil
}

// checkpoint calls State.Checkpoint, and completes next with the result.
func (g *reign) checkpoint(ctx context.Context, next *mark) (previous mark, err error) {
	r := g.replica
	var asked Position
	previous, err = g.capture(next, func() error {
		asked = r.machine.known
		return nil
	})
	if err != nil {
		return mark{}, err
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
		return mark{}, fmt.Errorf("take a checkpoint: %w", err)
	}
	next.StateEntry, next.StateTerm, next.Reference = at.Entry, at.Term, string(reference)
	if at.Entry > next.Entry {
		next.Entry, next.Term = at.Entry, at.Term
	}
	return previous, nil
}

// checkReached fails unless at is the position asked, or a later one that a state of this log can have.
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
	if err == nil && len(e.Data) > 0 && (e.Data[0] == kindFirstPart || e.Data[0] == kindMiddlePart) {
		return r.stream.diverged("entry %d lies within a command", at.Entry)
	}
	return err
}

// errNotFetched is a failure that another call of State.Fetch may cure.
var errNotFetched = errors.New("cannot fetch the checkpoint")

// fetchCheckpoint replaces the state with a checkpoint. After an error nothing is known about the state, and the machine
// stays before the entries that it cannot read, so it serves nothing until a later call has succeeded.
func (r *Replica) fetchCheckpoint(ctx context.Context, from mark) error {
	m := r.machine
	m.mu.Lock()
	defer m.mu.Unlock()
	at := from.statePosition(m.fingerprint)
	if m.known != at { // or else only entries without a command were trimmed
		m.withdrawLocked()
		m.known = Position{}
		var err error
		if at, err = r.callFetch(ctx, at, from.Reference); err != nil {
			return err
		}
	}
	m.replacedLocked(at)
	if from.Entry > at.Entry {
		m.at = Position{m.fingerprint, from.Entry, from.Term}
	}
	m.applied, m.snapshot, m.resumed = m.at, mark{}, true
	m.importing.Store(false)
	m.publishLocked()
	return nil
}

func (r *Replica) callFetch(ctx context.Context, asked Position, reference string) (Position, error) {
	op := fmt.Sprintf("fetch the checkpoint of entry %d of stream %q", asked.Entry, string(r.stream))
	if r.machine.state.Fetch == nil {
		return Position{}, stateError{op, fmt.Errorf("%w, and State.Fetch is nil", ErrTrimmed)}
	}
	at, err := r.machine.state.Fetch(ctx, asked, []byte(reference))
	if err == nil {
		err = r.checkReached(ctx, asked, at)
		if errors.Is(err, ErrDiverged) {
			return Position{}, stateError{op, err}
		}
	}
	if err != nil {
		return Position{}, fmt.Errorf("%w of entry %d: %v", errNotFetched, asked.Entry, err)
	}
	return at, nil
}
