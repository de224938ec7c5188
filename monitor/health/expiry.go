package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// KeysExpire is the note that retention will delete the early versions of keys in a stream that lacks the option
// expiring_keys.
const KeysExpire Problem = "keys_expire"

// Expiry says when a stream begins to lose entries. Reports carry it as JSON.
type Expiry struct {
	Stream replication.StreamID
	Begun  bool      // an entry has been trimmed, or is old enough to be trimmed
	At     time.Time // the earliest time at which the first entry is old enough; zero without a limit by age
	BySize bool      // retention_bytes may cause a trim before the time At
}

// consequence returns a sentence about what the expiry means for programs.
func (x Expiry) consequence() string {
	when := "from " + x.At.UTC().Format("2006-01-02 15:04 MST") + " on"
	switch {
	case x.Begun:
		when = "from now on"
	case x.At.IsZero():
		when = "once retention_bytes is reached"
	case x.BySize:
		when += ", or once retention_bytes is reached"
	}
	return "Without expiring_keys, rows cannot give a version once an entry is trimmed, which may happen " + when + "."
}

// Expiries caches the beginnings of the streams whose retention would delete the early versions of keys. It is
// safe for concurrent use.
type Expiries struct {
	engine *engine.Engine

	mu    sync.Mutex
	heads map[replication.StreamID]head
}

// head is the beginning of a stream.
type head struct {
	oldest   time.Time // when entry 1 was appended; zero if it has not been read
	trimmed  bool
	lookedAt time.Time
}

const (
	// The beginning of a stream is read at most once per headEvery. Each read may take at most headTimeout.
	headEvery   = 5 * time.Second
	headTimeout = time.Second
	// expiriesReported limits the streams that a node reports, and also the streams that a diagnosis names.
	expiriesReported = 10
)

// Of returns the Expiry of a stream. It reads the stream's beginning only if the retention would delete early versions
// of keys (d.CutsHistories). For other streams, the result reflects only the trims that this node knows of.
func (all *Expiries) Of(ctx context.Context, d state.Desc) Expiry {
	known, hosted := all.engine.Known(d.ID)
	x := Expiry{Stream: d.ID, Begun: known.First > 1, BySize: d.Retention.Bytes > 0}
	if x.Begun || !d.CutsHistories() {
		return x
	}
	all.mu.Lock()
	h := all.heads[d.ID]
	mayBeStale := !h.trimmed && (!hosted || (h.oldest.IsZero() && known.Commit > 0))
	looks := mayBeStale && time.Since(h.lookedAt) >= headEvery
	if looks {
		h.lookedAt = time.Now() // other callers do not wait for this look
		all.heads[d.ID] = h
	}
	all.mu.Unlock()
	if looks {
		h = all.look(ctx, d, h)
	}
	x.Begun = h.trimmed
	if now := all.engine.TimeOfDay(time.Now()); d.Retention.Age > 0 {
		x.At = cmp.Or(h.oldest, now).Add(d.Retention.Age)
		x.Begun = x.Begun || now.After(x.At)
	}
	return x
}

// look reads what is not yet known about a stream's beginning. After a failure, the next call tries again.
func (all *Expiries) look(ctx context.Context, d state.Desc, h head) head {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	bounds, err := all.engine.Bounds(ctx, d.ID, d.Config)
	if err != nil {
		return h
	}
	h.trimmed = bounds.First > 1
	if !h.trimmed && h.oldest.IsZero() && bounds.Commit > 0 {
		scan := all.engine.ReadWithin(engine.ReadRequest{Stream: d.ID, Config: d.Config, From: 1, To: 1}, bounds)
		defer scan.Close()
		if scan.Next(ctx) {
			h.oldest = time.UnixMicro(scan.Entry().AppendedAt)
		}
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.heads[d.ID] = h
	return h
}

// coming returns the next expiries among the streams of a node, and forgets the streams that no longer have an expiry.
func (all *Expiries) coming(ctx context.Context, snapshot *state.Snapshot, self replication.NodeID) (list []Expiry) {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	for d := range snapshot.Streams() {
		if d.CutsHistories() && d.Config.Has(self) {
			if x := all.Of(ctx, d); !x.Begun {
				list = append(list, x)
			}
		}
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.heads, func(id replication.StreamID, _ head) bool {
		d, _ := snapshot.StreamByID(id)
		return !d.CutsHistories()
	})
	slices.SortFunc(list, soonerExpiry)
	return list[:min(len(list), expiriesReported)]
}

func soonerExpiry(a, b Expiry) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Stream, b.Stream))
}

// expiries adds a note for each of the streams whose keys expire next.
func (d *diagnosis) expiries() {
	var list []Expiry
	for _, n := range d.nodes {
		list = append(list, n.report.Expiries...)
	}
	slices.SortFunc(list, soonerExpiry)
	named := make(map[replication.StreamID]bool)
	for _, x := range list {
		stream, _ := d.latest.StreamByID(x.Stream)
		if named[x.Stream] || len(named) == expiriesReported || !stream.CutsHistories() || !d.viewer.Sees(&stream) {
			continue
		}
		named[x.Stream] = true
		d.add(Finding{Problem: KeysExpire,
			Reason:   fmt.Sprintf("The retention of stream %q will cut the histories of its keys. %s", stream.Name, x.consequence()),
			NextStep: "If keys may expire, run ALTER STREAM … SET (expiring_keys = true). Otherwise reset the retention."})
	}
}
