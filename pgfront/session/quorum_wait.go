package session

import (
	"context"
	"time"

	"github.com/walle-log/walle/pgfront/outbox"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// quorumWaits are waits for a majority, by which a session learns what became of its appends.
type quorumWaits struct {
	settings *settings.Session
	box      *outbox.Outbox
	until    time.Time // when to stop waiting; zero: nothing waits
}

// rest says that the client waits: its next statement has the full time again.
func (w *quorumWaits) rest() { w.until = time.Time{} }

// bound bounds a wait for a majority by append_timeout. Statements that the client
// sent without waiting share that time: else a hundred of them would take a hundred
// times as long.
func (w *quorumWaits) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.until.IsZero() {
		w.until = time.Now().Add(w.settings.AppendTimeout())
	}
	return context.WithDeadline(ctx, w.until)
}

// committed waits until entry id, which c has sent, is committed, or ends as 08007.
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

// decided waits until the outcome of all that c has sent is known, or ends as
// 08007.
func (w *quorumWaits) decided(ctx context.Context, c *Claim) error {
	if err := w.box.AwaitAppends(ctx); err != nil { // what is refused is never committed
		return err
	}
	return w.committed(ctx, c, c.Next()-1)
}
