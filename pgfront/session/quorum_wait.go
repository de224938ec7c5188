package session

import (
	"context"
	"time"

	"github.com/walle-log/walle/pgfront/outbox"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// quorumWaits bounds the waits in which a session learns the outcome of its appends from a majority.
type quorumWaits struct {
	settings *settings.Session
	box      *outbox.Outbox
	until    time.Time // when to stop waiting; zero if nothing is waiting
}

// rest is called when the client has stopped sending. It resets the deadline, so the next statement gets the full
// timeout.
func (w *quorumWaits) rest() { w.until = time.Time{} }

// bound limits a wait for a majority to append_timeout. Pipelined statements share one deadline. Otherwise a hundred
// of them would take a hundred times as long to fail.
func (w *quorumWaits) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.until.IsZero() {
		w.until = time.Now().Add(w.settings.AppendTimeout())
	}
	return context.WithDeadline(ctx, w.until)
}

// committed waits until the entry with the given id, which c has sent, is committed. If the wait times out, the error
// is 08007.
func (w *quorumWaits) committed(ctx context.Context, c *Claim, id replication.EntryID) error {
	if c.Commit() >= id {
		return c.AwaitCommit(ctx, id)
	}
	ctx, cancel := w.bound(ctx)
	defer cancel()
	if err := c.AwaitCommit(ctx, id); err != nil {
		return c.Note(err)
	}
	w.until = time.Time{} // there is a majority again
	return nil
}

// decided waits until the outcome of all of c's appends is known. If the wait times out, the error is 08007.
func (w *quorumWaits) decided(ctx context.Context, c *Claim) error {
	if err := w.box.AwaitAppends(ctx); err != nil { // a refused append never commits, so wait for the answers first
		return err
	}
	return w.committed(ctx, c, c.Next()-1)
}
