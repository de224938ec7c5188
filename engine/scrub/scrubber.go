package scrub

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Scrubber reads all committed entries on this node, slowly and again and again, so that
// damage is found while other members can still repair it. The replica treats damaged
// entries as a gap and fetches them, as it does after a read has found damage.
//
// The Scrubber has one goroutine, which reads in small steps, and pauses after each to keep to the configured rate.
// No iterator stays open during a pause. The reads go through the block cache. That cache prefers blocks that were
// used twice, so a scrub does not evict them. The cache also hides damage, so each round begins by reading the files
// directly: see Scrubber.files.
type Scrubber struct {
	cfg      Config
	verifier *Verifier
	running  sync.WaitGroup

	// Used by the goroutine only.
	pending []damagedRun // reported to the replica, and not repaired yet
	again   *time.Ticker // when to check them again

	mu    sync.Mutex // guards what follows
	seen  map[replication.StreamID]*Result
	total Totals
}

// Result is what a node's scrub knows about one replica. It starts from zero when the
// node starts.
type Result struct {
	To       replication.EntryID // the last entry that was verified
	At       int64               // when the last full pass over the replica ended, in µs since 1970; 0 if there was none
	Damaged  uint64              // entries found damaged
	Repaired uint64              // damaged entries that were repaired, or trimmed
}

// damagedRun is a run of damaged entries.
type damagedRun struct {
	stream      replication.StreamID
	first, last replication.EntryID
	ticks       int // how often it was due to be checked since it was reported
}

func (d damagedRun) length() uint64 { return uint64(d.last - d.first + 1) }

const (
	// scrubStep is how many bytes are read at a time.
	scrubStep = 256 << 10
	// scrubVisit is the fixed cost of visiting a replica, expressed in bytes read.
	scrubVisit = 4 << 10
	// scrubRecheck is the interval at which reported damage is checked again.
	scrubRecheck = time.Second
	// scrubDelay is how long the first round waits, so that the node can learn what is
	// committed.
	scrubDelay = 5 * time.Second
)

// StartScrubber starts the scrub, unless Config.ScrubBytes is 0.
func StartScrubber(v *Verifier) *Scrubber {
	s := &Scrubber{cfg: v.cfg, verifier: v, seen: make(map[replication.StreamID]*Result)}
	if s.cfg.ScrubBytes > 0 {
		s.running.Go(s.run)
	}
	return s
}

// Register makes mux answer the calls of other nodes about the scrub.
func (s *Scrubber) Register(mux *rpc.Mux) { resultsCall.Handle(mux, rpc.Infallible(s.resultsHere)) }

// Wait returns once the scrub has stopped. Config.Closing must have ended.
func (s *Scrubber) Wait() { s.running.Wait() }

// run is the goroutine: it does one round after the other.
func (s *Scrubber) run() {
	s.again = time.NewTicker(scrubRecheck)
	defer s.again.Stop()
	if !s.pause(min(scrubDelay, s.cfg.ScrubEvery)) {
		return
	}
	for {
		next, found := s.cfg.Clock.Now().Add(s.cfg.ScrubEvery), s.verifier.damageFound()
		if !s.round() || !s.awaitRound(next, found) {
			return
		}
	}
}

// awaitRound pauses until the next round is due. It returns early if the storage's count of damaged files differs from
// the parameter found. The reason is that a read reports only the entry that it needs, and the damaged file may have
// held many more. It returns false if the engine closes.
func (s *Scrubber) awaitRound(next replication.Time, found uint64) bool {
	for {
		left := next.Sub(s.cfg.Clock.Now())
		step := min(left, beat.Next(scrubRecheck))
		if !s.pause(step) {
			return false
		}
		if step == left || s.verifier.damageFound() != found {
			return true
		}
	}
}

// round checks all replicas. It returns false if the engine closes.
func (s *Scrubber) round() bool {
	streams, err := s.cfg.Storage.Streams()
	if err != nil {
		s.cfg.Logger.Error("the scrub cannot list replicas", "error", err)
		return s.cfg.Closing.Err() == nil
	}
	s.forget(streams)
	s.count(func(t *Totals) { t.Replicas, t.Done = len(streams), 0 })
	s.files()
	for _, id := range streams {
		if !s.replica(id) {
			return false
		}
		s.count(func(t *Totals) { t.Done++ })
	}
	s.count(func(t *Totals) { t.Rounds++ })
	return true
}

// files reads directly from the disk the data that a scan would get from memory. Damaged tables are replaced, and the
// rest of the round finds the entries that were lost with them. Calling Reread after each step instead would open
// several tables for each small stream.
func (s *Scrubber) files() {
	disk, ok := s.cfg.Storage.(rereader)
	if !ok {
		return
	}
	var read int64
	err := errors.Join(s.verifier.checkStart(), disk.RereadSome(func(bytes int) bool {
		read += int64(bytes)
		if read < scrubStep {
			return true
		}
		going := s.pace(read)
		read = 0
		return going
	}))
	if isDamagedDirectory(err) {
		s.count(func(t *Totals) { t.Ranges++ })
	}
	if err != nil && s.cfg.Closing.Err() == nil {
		s.cfg.Logger.Error("the scrub cannot read a file", "error", err)
	}
}

// forget deletes the results of streams that this node does not hold any more.
func (s *Scrubber) forget(here []replication.StreamID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.seen {
		if _, ok := slices.BinarySearch(here, id); !ok {
			delete(s.seen, id)
		}
	}
}

// replica checks one replica. It returns false if the engine closes.
func (s *Scrubber) replica(id replication.StreamID) bool {
	w, err := s.verifier.newWalk(id, 0)
	for ok := true; err == nil; {
		var r Run
		r, ok, err = w.step(limit{to: math.MaxInt64, bytes: scrubStep})
		if err != nil {
			break
		}
		if !ok {
			s.note(id, func(k *Result) { k.At = s.cfg.Clock.Wall() })
			return s.pace(scrubVisit)
		}
		s.record(id, r)
		if !s.pace(r.Bytes) {
			return false
		}
	}
	if !errors.Is(err, ErrNoReplica) && s.cfg.Closing.Err() == nil {
		s.cfg.Logger.Error("the scrub cannot read a replica", "stream", id, "error", err)
	}
	return s.pace(scrubVisit)
}

// record records the result for a run of entries, and reports new damage to the replica.
func (s *Scrubber) record(id replication.StreamID, r Run) {
	n := uint64(r.Last - r.First + 1)
	s.note(id, func(k *Result) { k.To = max(k.To, r.Last) })
	if r.State == RunWhole {
		s.count(func(t *Totals) { t.Entries += n; t.Bytes += uint64(r.Bytes) })
	}
	known := func(d damagedRun) bool { return d.stream == id && d.first == r.First && d.last == r.Last }
	if r.State != RunDamaged || slices.ContainsFunc(s.pending, known) {
		return
	}
	s.note(id, func(k *Result) { k.Damaged += n })
	s.count(func(t *Totals) { t.Ranges++; t.Damaged += n })
	s.cfg.Logger.Error("entries are damaged", "stream", id, "first", r.First, "last", r.Last, "error", r.Err)
	s.pending = append(s.pending, damagedRun{stream: id, first: r.First, last: r.Last})
	s.cfg.Node.Damaged(id, r.First, r.Last)
}

// note changes the result of a replica.
func (s *Scrubber) note(id replication.StreamID, change func(*Result)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.seen[id]
	if k == nil {
		k = &Result{}
		s.seen[id] = k
	}
	change(k)
}

// pace pauses for as long as reading the given bytes should take at the configured rate, and longer on a busy node.
func (s *Scrubber) pace(bytes int64) bool {
	atRate := time.Duration(float64(bytes) / float64(s.cfg.ScrubBytes) * float64(time.Second))
	return s.pause(atRate + s.cfg.Node.Headroom(int(bytes)))
}

// pause waits for d, and checks reported damage meanwhile. It returns false if the engine
// closes.
func (s *Scrubber) pause(d time.Duration) bool {
	over := time.NewTimer(d)
	defer over.Stop()
	for {
		select {
		case <-s.cfg.Closing.Done():
			return false
		case <-over.C:
			return true
		case <-s.again.C:
			s.again.Reset(beat.Next(scrubRecheck))
			s.recheck()
		}
	}
}

// recheck checks reported damage again. The intervals for each run grow, because a check is expensive, and a stream
// with one replica is never repaired.
func (s *Scrubber) recheck() {
	left := s.pending[:0]
	for _, d := range s.pending {
		d.ticks++
		if d.ticks&(d.ticks-1) != 0 || !s.repaired(d) {
			left = append(left, d)
		} else {
			s.count(func(t *Totals) { t.Repaired += d.length() })
		}
	}
	s.pending = left
}

// repaired checks damaged entries again. It returns true if they are repaired, or if their stream is gone. If entries
// are neither repaired nor in the process of being fetched, it reports them to the replica again.
func (s *Scrubber) repaired(d damagedRun) bool {
	w, err := s.verifier.newWalk(d.stream, d.first)
	for err == nil {
		var r Run
		var ok bool
		r, ok, err = w.step(limit{to: d.last, bytes: math.MaxInt64})
		switch {
		case err != nil:
		case !ok:
			s.note(d.stream, func(k *Result) { k.Repaired += d.length() })
			s.cfg.Logger.Info("damaged entries are repaired", "stream", d.stream, "first", d.first, "last", d.last)
			return true
		case r.State == RunDamaged:
			s.cfg.Node.Damaged(d.stream, r.First, r.Last)
			return false
		case r.State == RunGap:
			return false
		}
	}
	return errors.Is(err, ErrNoReplica)
}

// resultsCall asks for the results of a node's scrub. The answer has a Result for each stream.
var resultsCall = rpc.Declare[[]replication.StreamID, []Result]("engine/scrubbed",
	rpc.List(rpc.Word[replication.StreamID]), rpc.List(codeResult))

func codeResult(c *rpc.Coder, r *Result) {
	rpc.Word(c, &r.To)
	rpc.Word(c, &r.At)
	rpc.Word(c, &r.Damaged)
	rpc.Word(c, &r.Repaired)
}

// Results asks a node for the results of its scrub for its replicas of some streams.
func (s *Scrubber) Results(ctx context.Context, member replication.NodeID, ids []replication.StreamID) ([]Result, error) {
	if member == s.cfg.Self {
		return s.resultsHere(ctx, ids), nil
	}
	ctx, cancel := progress.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	list, err := resultsCall.Call(ctx, s.cfg.Peers, member, ids)
	if err == nil && len(list) != len(ids) {
		return nil, fmt.Errorf("node %v answered with %d results for %d streams", member, len(list), len(ids))
	}
	return list, err
}

// resultsHere returns the results of some replicas.
func (s *Scrubber) resultsHere(_ context.Context, ids []replication.StreamID) []Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]Result, len(ids))
	for i, id := range ids {
		if k := s.seen[id]; k != nil {
			list[i] = *k
		}
	}
	return list
}
