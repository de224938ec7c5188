package sim

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// These are the names of the checkers for consumers.
const (
	nothingSkipped = "consumers skip nothing"
	positionsRise  = "positions are as acknowledged"
	readersFenced  = "old readers are fenced"
	entriesHeld    = "retention waits for consumers"
)

// positions records what the readers of consumers have done and were told. It checks most events as they happen.
type positions struct {
	mu     sync.Mutex // guards the rest
	stints []*stint
	claims []granted
}

// stint is the life of a consumer from one CREATE or RESTART to the next.
type stint struct {
	log       state.Desc
	known     time.Duration // when a client first heard of it
	processed map[replication.Chain]bool
	acks      []*ack
}

// ack is an ACK statement. It is recorded when the statement begins.
type ack struct {
	state.Position
	began, ended time.Duration
	outcome      outcome
}

// granted is a claim of a consumer.
type granted struct {
	log  replication.StreamID
	term replication.Term
	at   time.Duration
}

func (p *positions) stintLocked(w *world, log state.Desc) *stint {
	for _, s := range p.stints {
		if s.log.ID == log.ID && s.log.Consumer.StartID == log.Consumer.StartID {
			return s
		}
	}
	s := &stint{log: log, known: w.now(), processed: make(map[replication.Chain]bool)}
	p.stints = append(p.stints, s)
	return s
}

// sinceLocked lists the stints whose acknowledgements may count for the consumer. That is its own stint and, after a
// recovery of the catalog, the later stints that the recovery may have lost.
func (p *positions) sinceLocked(w *world, log state.Desc) []*stint {
	own := p.stintLocked(w, log)
	_, lossy := w.history.catalogRecovered()
	return slices.DeleteFunc(slices.Clone(p.stints), func(s *stint) bool {
		return s != own && !(lossy && s.log.ID == log.ID && s.log.Consumer.StartID > log.Consumer.StartID)
	})
}

// started records the answer to a CREATE or a RESTART.
func (p *positions) started(w *world, log state.Desc, from replication.EntryID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stintLocked(w, log)
	at := log.Consumer.Start.Entry
	if from != consumer.First && from != consumer.End && at != from-1 || at > w.ledger.last(log.Consumer.Stream) {
		w.fail(positionsRise, "consumer %d is to begin with entry %d, and is at %d", log.ID, from, at)
	}
}

// claimed checks the answer to a CLAIM that began at some time.
func (p *positions) claimed(w *world, r *consumer.Reader, began time.Duration) {
	log := r.Log()
	p.seen(w, log, positionOf(r, r.Position()), began)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.claims = append(p.claims, granted{log.ID, r.Term(), w.now()})
	for _, s := range p.stints {
		if s.log.ID == log.ID && s.known < began && s.log.Consumer.StartID > log.Consumer.StartID {
			w.fail(positionsRise, "a claim of consumer %d does not know of the restart at %v", log.ID, s.known)
		}
	}
}

func positionOf(r *consumer.Reader, n replication.EntryID) state.Position {
	return state.Position{Entry: n, Recovered: r.Stream().Config.Recovered}
}

// seen checks the position that a statement was told. The position must include each ACK that was answered before the
// statement began, unless a recovery came in between. It must not include an ACK that was refused, or that a RESTART
// has replaced.
func (p *positions) seen(w *world, log state.Desc, at state.Position, began time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var least, most replication.EntryID
	for _, s := range p.sinceLocked(w, log) {
		start := &ack{Position: s.log.Consumer.Start, outcome: done}
		for _, a := range append(slices.Clip(s.acks), start) {
			if a.outcome != refused {
				most = max(most, a.Entry)
			}
			if a.outcome == done && a.ended < began && a.Recovered == at.Recovered && !w.mayHaveLost(log.ID) {
				least = max(least, a.Entry)
			}
		}
	}
	if at.Entry < least || at.Entry > most {
		w.fail(positionsRise, "consumer %d is at entry %d, and should be at %d..%d", log.ID, at.Entry, least, most)
	}
}

// mayHaveLost reports whether a recovery of a stream, or of the catalog, has been asked for.
func (w *world) mayHaveLost(stream replication.StreamID) bool {
	return slices.ContainsFunc(w.history.recoveriesSoFar(), func(r recovery) bool {
		return r.stream == stream || r.stream == replication.SystemStream
	})
}

// processed records the entries that a reader has received. The parameter current says that the stream has had no
// recovery since the reader's claim. In that case, all earlier entries must have been processed too, or skipped by the
// statement that started the consumer.
func (p *positions) processed(w *world, r *consumer.Reader, entries []replication.Entry, current bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	log, last := r.Log(), entries[len(entries)-1]
	w.ledger.told(r.Stream().ID, last.ID, last.Term)
	for _, e := range entries {
		p.stintLocked(w, log).processed[e.Chain] = true
	}
	if !current || recoveryOf(last.Term) > r.Stream().Config.Recovered {
		return // the reader's ACK must not take effect, which the next claim checks
	}
	stints := p.sinceLocked(w, log)
	for _, e := range w.ledger.line(last.Chain) {
		if !slices.ContainsFunc(stints, func(s *stint) bool { return s.covers(e) }) {
			w.fail(nothingSkipped, "consumer %d has got entry %v, and never entry %v", log.ID, last, e)
			return
		}
	}
}

// covers reports whether an entry was processed, or existed and was left out when the stint began.
func (s *stint) covers(e replication.Entry) bool {
	start := s.log.Consumer.Start
	return s.processed[e.Chain] || e.ID <= start.Entry && recoveryOf(e.Term) <= start.Recovered
}

// recoveryOf returns the last recovery before a term: see replication.Term.RecoveredSince.
func recoveryOf(t replication.Term) replication.ConfigNumber {
	return replication.ConfigNumber(t >> 32)
}

// begin records the beginning of an ACK.
func (p *positions) begin(w *world, r *consumer.Reader, n replication.EntryID) *ack {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, a := p.stintLocked(w, r.Log()), &ack{Position: positionOf(r, n), began: w.now()}
	s.acks = append(s.acks, a)
	return a
}

// end records the answer to an ACK. The ACK must not succeed if a later claim was granted before the ACK began.
func (p *positions) end(w *world, r *consumer.Reader, a *ack, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch a.ended = w.now(); {
	case err == nil:
		a.outcome = done
	case engine.KindOf(err) == engine.KindUnknown, engine.KindOf(err) == engine.KindNoStream:
		a.outcome = unknown
	default:
		a.outcome = refused
	}
	for _, c := range p.claims {
		if a.outcome == done && c.log == r.Log().ID && c.at < a.began && c.term > r.Term() && !w.mayHaveLost(c.log) {
			w.fail(readersFenced, "consumer %d accepts an ACK in term %d after a claim in term %d", c.log, r.Term(), c.term)
		}
	}
}

// checkHolds returns an error if retention has trimmed an entry for its age before a consumer with Hold had
// acknowledged the entry. That option makes retention wait for the consumer. It skips consumers that may have lost
// entries legitimately: to a TRIM, to a recovery, or because their first entry had already expired when they started.
func (w *world) checkHolds(log *catalogLog) error {
	w.positions.mu.Lock()
	defer w.positions.mu.Unlock()
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for _, s := range w.positions.stints {
		c := s.log.Consumer
		age, until := s.lifetime(log)
		stream := w.ledger.lineageLocked(c.Stream)
		doomed := slices.ContainsFunc(stream.at[c.Start.Entry+1], func(r *record) bool {
			return time.UnixMicro(r.AppendedAt).Sub(w.began)+age <= s.known
		})
		trimmed := slices.ContainsFunc(w.ledger.deletions, func(d deletion) bool { return d.stream == c.Stream && d.trimAsked > 0 })
		if !c.Hold || age == 0 || doomed || trimmed || w.mayHaveLost(c.Stream) || w.mayHaveLost(s.log.ID) {
			continue
		}
		for _, d := range w.ledger.deletions {
			acked := func(a *ack) bool { return a.Entry >= d.ID && a.began <= d.at && a.outcome != refused }
			if d.trim && !d.archived && d.stream == c.Stream && d.ID > c.Start.Entry && d.at < until && !slices.ContainsFunc(s.acks, acked) {
				return fmt.Errorf("at %v, %s trims entry %d of stream %d, which consumer %d holds", d.at, d.host, d.ID, d.stream, s.log.ID)
			}
		}
	}
	return nil
}

// lifetime returns the retention age of the consumer's stream, and the time of the first catalog change that may have
// ended the stint.
func (s *stint) lifetime(log *catalogLog) (age, until time.Duration) {
	has := func(c *change) bool {
		d, ok := c.snapshot.StreamByID(s.log.ID)
		return ok && d.Consumer != nil && d.Consumer.StartID == s.log.Consumer.StartID
	}
	until = math.MaxInt64
	for _, c := range log.changes {
		if stream, ok := c.snapshot.StreamByID(s.log.Consumer.Stream); ok && has(c) {
			age = stream.Retention.Age
		} else if c.parent != nil && has(c.parent) {
			until = min(until, c.at)
		}
	}
	return age, until
}

// last returns the highest id that an entry of a stream has ever had.
func (l *ledger) last(stream replication.StreamID) replication.EntryID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lineageLocked(stream).last
}

// line lists an entry and all earlier entries of its log.
func (l *ledger) line(last replication.Chain) (entries []replication.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := l.records[last]; r != nil; r = l.parentLocked(r) {
		entries = append(entries, r.Entry)
	}
	return entries
}
