package dispatch

import (
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/replication"
)

// A backup stores a queue as text: the prefix savedFormat, then a snapshot of the queue (see queue/record.go) that is
// gzipped and base64-encoded.
const (
	savedFormat = "1:"
	savedMax    = 16 << 20 // bytes of the snapshot
)

// Saved is a queue from a backup.
type Saved struct {
	Snapshot []byte
	Tail     replication.EntryID // the last entry that the restored stream has in common with the saved stream
}

// Save returns the text of a queue that Inspect has returned.
func Save(q *queue.Queue) string {
	var text strings.Builder // writes to a strings.Builder never fail
	encoder := base64.NewEncoder(base64.StdEncoding, &text)
	compressor, _ := gzip.NewWriterLevel(encoder, gzip.BestSpeed)
	_, _ = compressor.Write(q.Record(true))
	_, _ = compressor.Close(), encoder.Close()
	return savedFormat + text.String()
}

// ParseSaved decodes a text that Save produced, and returns the snapshot. It fails if the snapshot does not fit the
// consumer's options.
func ParseSaved(text string, options *state.Workers) ([]byte, error) {
	text, ok := strings.CutPrefix(text, savedFormat)
	if !ok {
		return nil, errors.New("unknown format")
	}
	r, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(text)))
	if err != nil {
		return nil, err
	}
	snapshot, err := io.ReadAll(io.LimitReader(r, savedMax))
	if err != nil || len(snapshot) == savedMax {
		return nil, errors.Join(errors.New("incomplete snapshot"), err)
	}
	_, err = queue.Restore(*options, snapshot, queue.DefaultLimits())
	return snapshot, err
}

// Load restores a saved queue into a new, paused consumer. loaded is false if the consumer already has a state, which
// may come from an earlier Load of the same queue.
func (s *Service) Load(ctx context.Context, log state.Desc, saved Saved) (loaded bool, err error) {
	t := Target{Log: log, Timeout: 3 * loadTimeout}
	stream, bounds, err := s.latestOf(ctx, t)
	if err != nil {
		return false, err
	}
	r, err := s.askUntilKnown(ctx, t, call{Settlement: Settlement{Verb: load}, snapshot: saved.Snapshot,
		at: state.Position{Entry: min(saved.Tail, bounds.Commit), Recovered: stream.Config.Recovered}}, nil)
	if r.outlook == outdated {
		return false, errRecovered(stream)
	}
	return err == nil && r.outlook != refused, err
}

func (d *dispatcher) load(c *call) outlook {
	if c.at.Recovered != d.source.stream.Config.Recovered {
		return outdated
	}
	q, err := queue.Restore(*d.log.Consumer.Workers, c.snapshot, d.limits)
	if err != nil || !d.journal.blank || d.queue.Decided() {
		return refused
	}
	q.Now.Wall = d.queue.Now.Wall
	q.Resume(c.at.Entry)
	q.Recall()
	d.source.forgetReads()
	d.queue, d.source.queue, d.origin = q, q, time.Now().Add(-q.Now.Clock)
	return drained
}
