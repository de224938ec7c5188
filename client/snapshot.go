package client

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/walle-log/walle/internal/statelog"
)

// Snapshot takes a snapshot or a checkpoint now, and trims the log up to it, as far as Options.KeepLog allows. Only the
// leader can; other instances get ErrNotLeader. You rarely need it: the leader does so by itself, as
// Options.SnapshotBytes says.
//
// If the log has no command yet, the other instances restore this snapshot, so they get whatever data the leader has
// started with. [Client.Import] does that without depending on which instance leads. For such a log, Snapshot takes no
// checkpoint.
func (r *Replica) Snapshot(ctx context.Context) error {
	if !r.machine.state.saves() {
		return errNoSnapshots
	}
	g, err := r.leading()
	if err != nil {
		return err
	}
	if r.machine.state.Checkpoint == nil {
		if _, err := g.importState(ctx, anchor()); err != ErrNotEmpty {
			return err
		}
	} else if r.machine.lastApplied().Entry == 0 {
		return nil
	}
	e, err := r.extent(ctx)
	if err != nil {
		return err
	}
	least := max(e.first-1, 2) // new instances look for a snapshot only if entry 1 is trimmed
	taken, err := g.snapshot(withFromScratch(ctx), nil, least)
	if err != nil {
		return err
	}
	g.trimmer.awaitFollowers(ctx)
	return g.trimmer.trimTo(ctx, taken, ignoreNeeds)
}

// trim trims the log up to the snapshot of m. It keeps the entry at the snapshot's position, with which readers
// compare their own position.
func (g *reign) trim(ctx context.Context, m mark) error {
	if m.Entry == 0 {
		return nil
	}
	return g.claim.Trim(ctx, m.Entry)
}

// snapshotInTurn is snapshot within the limit of Client.MaxSnapshots.
func (g *reign) snapshotInTurn(ctx context.Context) (mark, error) {
	place, err := g.replica.client.saving.enter(ctx, g.replica.client.MaxSnapshots)
	if err != nil {
		return mark{}, err
	}
	defer place.leave()
	return g.snapshot(ctx, place, 0)
}

// snapshot appends a snapshot or a checkpoint of the present state. If the last command's entry id is below the
// parameter least, it first appends an anchor, which gives the snapshot a later position.
func (g *reign) snapshot(ctx context.Context, place *snapshotPlace, least int64) (mark, error) {
	if err := g.acquire(ctx, g.snapshotting); err != nil {
		return mark{}, err
	}
	defer func() { <-g.snapshotting }()
	w := &snapshotWriter{ctx: ctx, place: place, submit: g.submit, hash: sha256.New()}
	var anchors [][]byte
	if g.replica.machine.lastApplied().Entry < least {
		anchors = append(anchors, anchor())
	}
	taken, err := g.writeSnapshot(w, anchors...)
	if err == nil {
		g.schedule.noteTaken()
	}
	return taken, err
}

// writeSnapshot appends the anchors, and then a snapshot or a checkpoint. The caller must hold g.snapshotting.
func (g *reign) writeSnapshot(w *snapshotWriter, anchors ...[]byte) (mark, error) {
	if len(anchors) > 0 {
		at, err := w.commit(anchors...)
		if err != nil {
			return mark{}, err
		}
		w.mark.Entry, w.mark.Term = at.Entry, at.Term
	}
	if g.replica.machine.state.Checkpoint != nil {
		w.place.keep(checkpointStall)
		err := g.writeCheckpoint(w)
		return w.mark, err
	}
	if err := g.writeParts(w); err != nil {
		return mark{}, err
	}
	_, err := w.commit(w.mark.encode())
	return w.mark, err
}

// writeParts calls State.Snapshot, appends its data, and completes the writer's mark.
func (g *reign) writeParts(w *snapshotWriter) error {
	var write func(io.Writer) error
	err := g.capture(&w.mark, func() (err error) {
		write, err = g.replica.machine.state.Snapshot()
		return err
	})
	if err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	buffered := bufio.NewWriterSize(w, statelog.PartBytes)
	if err := cmp.Or(write(buffered), buffered.Flush()); err != nil {
		return fmt.Errorf("write a snapshot: %w", err)
	}
	w.hash.Sum(w.mark.Hash[:0])
	return nil
}

// capture calls the function read while no command is being applied. It stores the state's position in *next, unless
// that mark already has a later position.
func (g *reign) capture(next *mark, read func() error) error {
	m := g.replica.machine
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := g.replica.leading(); err != nil { // the state may be invalid or broken
		return err
	}
	if m.applied.Entry > next.Entry {
		next.Entry, next.Term = m.applied.Entry, m.applied.Term
	}
	next.ID = max(rand.Uint64(), 1) // the ID 0 is reserved for anchors
	m.captured = next.ID
	return read()
}

// snapshotWriter appends the parts of a snapshot. It has at most two in flight, so that commands do not queue behind it.
type snapshotWriter struct {
	ctx    context.Context
	submit func(context.Context, *series, ...[]byte) (*proposal, error)
	place  *snapshotPlace
	series series
	mark   mark
	hash   hash.Hash
	last   *proposal
}

// commit appends entries, and waits until the machine has consumed them. It returns the position of the last one.
func (w *snapshotWriter) commit(entries ...[]byte) (Position, error) {
	last, err := w.submit(w.ctx, &w.series, entries...)
	if err != nil {
		return Position{}, err
	}
	if _, err := last.wait(w.ctx); err != nil {
		return Position{}, err
	}
	return last.pending.position, nil
}

func (w *snapshotWriter) Write(p []byte) (n int, err error) {
	defer w.place.keep(snapshotStall)
	for data := range slices.Chunk(p, statelog.PartBytes) {
		w.place.keep(transferStall)
		previous := w.last
		if w.last, err = w.submit(w.ctx, &w.series, append(w.mark.partHeader(), data...)); err != nil {
			return n, err
		}
		w.hash.Write(data)
		w.mark.Parts, w.mark.Size, n = w.mark.Parts+1, w.mark.Size+int64(len(data)), n+len(data)
		if previous != nil {
			if _, err := previous.wait(w.ctx); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}
