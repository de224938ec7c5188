package dispatch

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
)

const (
	searchesPerRound = 32
	// searchTurn is how long a search may go on in one round. The time counts only from the first entry that the search
	// reads. So each turn makes progress, however long the archive or another member takes to return that entry.
	searchTurn = 10 * time.Millisecond
)

// searcher finds the next entries of a key when the queue does not remember them. Such a search may have to pass
// millions of entries that the filter excludes, or that the index does not cover yet. So a search runs for one short
// turn in each round, and the queue remembers where it stopped.
type searcher struct {
	index  *keys.Index
	reader entryReader
}

// serve runs the searches of one round. It stops after the first search that fails or uses up its turn.
func (s searcher) serve(ctx context.Context, q *queue.Queue) error {
	for range searchesPerRound {
		search, ok := q.NextSearch()
		if !ok {
			break
		}
		t := turn{searcher: s, search: search}
		err := t.take(ctx)
		q.Found(t.search, t.found)
		if err != nil || t.cutShort {
			return err
		}
	}
	return nil
}

// turn is the part of a search that one round makes.
type turn struct {
	searcher
	search   queue.Search
	found    []replication.EntryID
	ends     time.Time // zero until it has passed an entry
	cutShort bool      // the turn ended early, and search.To was lowered to the last entry searched
}

func (t *turn) take(ctx context.Context) error {
	ctx, cancel := progress.WithTimeout(ctx, readTimeout)
	defer cancel()
	for _, run := range t.reader.stream.Lost().Runs(t.search.From, t.search.To) {
		if err := t.pass(ctx, run); err != nil || t.cutShort || t.isFull() {
			return err
		}
	}
	return nil
}

func (t *turn) isFull() bool { return len(t.found) == t.search.Limit }

// pass searches a run of entries that contains no abandoned entry (see state.LostRange).
func (t *turn) pass(ctx context.Context, run state.Run) error {
	stream := &t.reader.stream
	req := keys.Request{Keys: [][]byte{[]byte(t.search.Key)},
		ReadRequest: engine.ReadRequest{Stream: stream.ID, Config: stream.Config, From: run.First, Few: t.search.Limit}}
	req.Column, _ = stream.Schema.KeyIndex()
	scan := t.index.ReadWithin(req, engine.Bounds{Commit: run.Last})
	defer scan.Close()
	for !t.isFull() && scan.Step(ctx) {
		if e := scan.Entry(); e != nil && !t.reader.describe(e).Excluded {
			t.found = append(t.found, e.ID)
		}
		if now := time.Now(); t.ends.IsZero() {
			t.ends = now.Add(searchTurn)
			progress.Report(ctx)
		} else if now.After(t.ends) {
			break
		}
	}
	if next := scan.Cursor(); next <= run.Last && !t.isFull() {
		t.search.To, t.cutShort = next-1, true
	}
	return t.reader.readError(scan, scan.Cursor())
}
