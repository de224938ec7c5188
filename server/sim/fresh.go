package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

const (
	readsAreFresh = "reads see what was acknowledged or read"
	trimsLast     = "a trim that a read has shown lasts"
)

// sightings records the last entry of each stream that any client was told of. A recovery may reuse entry ids, so
// there is a separate record for each value of Configuration.Recovered.
type sightings struct {
	mu   sync.Mutex // guards the rest
	last map[replication.StreamID]map[replication.ConfigNumber]replication.EntryID
	news chan replication.StreamID // receives the id of a stream with a new sighting, if a reader is waiting
}

func (s *sightings) add(stream replication.StreamID, recovered replication.ConfigNumber, id replication.EntryID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id <= s.last[stream][recovered] {
		return
	}
	if s.last == nil {
		s.last = make(map[replication.StreamID]map[replication.ConfigNumber]replication.EntryID)
	}
	if s.last[stream] == nil {
		s.last[stream] = make(map[replication.ConfigNumber]replication.EntryID)
	}
	s.last[stream][recovered] = id
	select {
	case s.news <- stream:
	default:
	}
}

func (s *sightings) of(stream replication.StreamID) map[replication.ConfigNumber]replication.EntryID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.last[stream])
}

// forget discards all sightings. It is called for a recovery of the catalog, which may undo a DROP or reuse stream
// ids.
func (s *sightings) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = nil
}

// checkedEnd finds the end of a stream as a statement does, and checks it against what clients were told before. Only
// a Nearby read may be behind, and then its result must not be marked as confirmed.
func (s *session) checkedEnd(ctx context.Context, level engine.Consistency, d state.Desc) (engine.End, error) {
	w := s.process.host.world
	s.process.host.sleepPaused() // the host's clock stands still during a pause
	began, seen, trimmed := w.now(), w.ledger.sightings.of(d.ID), w.ledger.firsts.of(d.ID)
	d, err := s.catalog.AwaitRecovered(ctx, d)
	if err != nil {
		return engine.End{}, err
	}
	ends, err := s.catalog.Names.Ends(ctx, level, d)
	if err != nil {
		return engine.End{}, err
	}
	end := ends[0]
	if shared := s.process.shared(); shared != nil {
		shared.Readers.Note(&d, level, end)
	}
	now, exists := s.catalog.Snapshot().StreamByID(d.ID)
	switch {
	case !exists || s.process.over.Err() != nil:
		return engine.End{}, noStream("read", d.Name)
	case now.IsRecovering() || now.Config.Recovered != d.Config.Recovered:
		return s.checkedEnd(ctx, level, now)
	}
	w.tell("%s finds %+v in stream %d, at level %d since %v", s.process, end, d.ID, level, began)
	for recovered, last := range seen {
		missed := recovered > d.Config.Recovered || (recovered == d.Config.Recovered && end.Commit < last)
		if missed && (level != engine.Nearby || end.Confirmed) {
			w.fail(readsAreFresh, "a read on %s from %v on ends stream %d at entry %d after recovery %d. Entry %d after recovery %d was known before",
				s.process, began, d.ID, end.Commit, d.Config.Recovered, last, recovered)
		}
	}
	known, _ := s.engine.Known(d.ID) // end does not include a trim that the node learned of during the read
	if first := trimmed[d.Config.Recovered]; level == engine.Linearizable && max(known.First, end.First) < first {
		w.fail(trimsLast, "a read on %s from %v on begins stream %d at entry %d. An earlier read began at entry %d",
			s.process, began, d.ID, end.First, first)
	}
	if end.Confirmed && now.Archived == nil { // the catalog has the trims of an archived stream
		w.ledger.firsts.add(d.ID, d.Config.Recovered, end.First)
	}
	if w.weights.regions > 0 && level == engine.Fresh {
		w.count("default read among regions")
	}
	w.ledger.sightings.add(d.ID, d.Config.Recovered, end.Commit)
	return end, nil
}

func (w *world) hasFreshReaders() bool { return w.chance(forFreshness).IntN(2) == 1 }

// startFreshReaders starts clients that read a stream on any node, often just when another client has got a new entry.
func (w *world) startFreshReaders() {
	if !w.hasFreshReaders() {
		return
	}
	w.ledger.sightings.news = make(chan replication.StreamID)
	for i := range uint64(3) {
		w.calls.start(fmt.Sprint("fresh reader ", i), func() { w.readFreshly(w.chance(forFreshness, i)) })
	}
}

func (w *world) readFreshly(r *rand.Rand) {
	var stream replication.StreamID
	for !w.stopping() {
		select {
		case stream = <-w.ledger.sightings.news:
		case <-time.After(about(r, 5*w.weights.think)):
		case <-w.over:
		}
		p := w.hosts[r.IntN(len(w.hosts))].running()
		if p == nil || !p.connect() {
			continue
		}
		s, level := newSession(p), [...]engine.Consistency{engine.Fresh, engine.Fresh, engine.Linearizable}[r.IntN(3)]
		if d, ok := s.catalog.Snapshot().StreamByID(stream); ok && caughtUp(s.catalog) {
			ctx, cancel := context.WithTimeout(p.serving, lookupTimeout)
			_, _ = s.checkedEnd(ctx, level, d) // faults may stop a read
			cancel()
		}
		p.sessions.Done()
	}
}
