package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// In some runs, the first clients append to shared streams under the same writer name. Each call of Settle takes the
// name over, and fences the appends that other sessions have made under it.

// settlement is a successful call of sequencer.Writer.Settle.
type settlement struct {
	stream       replication.StreamID
	began, ended time.Duration
	end          replication.EntryID // the stream's last entry, as a read found it afterwards
}

// namedWriter is a session's sequencer.Writer, with its last settlement for each stream.
type namedWriter struct {
	*sequencer.Writer
	settled map[replication.StreamID]*settlement
}

// newNamedWriter returns the zero value if the client has no name.
func (c *client) newNamedWriter() namedWriter {
	if c.world.options.Seed%5 > 1 || c.number > 2 {
		return namedWriter{}
	}
	return namedWriter{c.session.process.shared().NewWriter("rivals"), make(map[replication.StreamID]*settlement)}
}

// maybeSettle sometimes calls Settle for the session's writer name, and records where the stream ends afterwards.
func (c *client) maybeSettle(d state.Desc) {
	w, writer := c.world, c.session.shared.writer
	if writer.Writer == nil || c.patient || c.random.IntN(3) > 0 {
		return
	}
	c.session.process.host.sleepPaused()
	ctx, cancel := context.WithTimeout(c.session.process.serving, 3*time.Second)
	defer cancel()
	s := &settlement{stream: d.ID, began: w.now()}
	if writer.Settle(ctx, sequencer.Request{Stream: d.ID, Name: d.Name, Timeout: time.Second}) != nil {
		return
	}
	s.ended, writer.settled[d.ID] = w.now(), s
	bounds, err := c.session.engine.Readable(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config})
	if err != nil {
		return
	}
	s.end = bounds.Commit
	w.appends.mu.Lock()
	defer w.appends.mu.Unlock()
	w.appends.settlements = append(w.appends.settlements, s)
}

// fenced checks that a settlement is final: no append under the writer name is committed beyond the end that was read
// after the settlement. The exception is an append of a session that may itself have settled later.
func (c *sequenceCheck) fenced(a *sharedAppend, e *record, _ []*record) error {
	if a.request.Writer == nil || a.repeated || e.committedBy == 0 || c.recovered(a) {
		return nil
	}
	for _, s := range c.world.appends.settlements {
		if s.stream == e.stream && e.ID > s.end && (a.settled == nil || a.settled.ended < s.began) {
			return fmt.Errorf("follows entry %d, at which its writer was settled at %v", s.end, s.ended)
		}
	}
	return nil
}
