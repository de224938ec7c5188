package sim

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/replication"
)

// These are the names of the checkers for workers.
const (
	allDone       = "every entry is done or parked"
	oneWorker     = "no key is with two workers"
	noneOvertakes = "no entry overtakes one of its key"
	doneStaysDone = "no acknowledged entry comes again"
	receiptsCount = "a receipt counts for its timeout"
	onlySelected  = "no entry comes early, or against the filter"
)

// job is one delivery of an entry, as its worker sees it.
type job struct {
	log     state.Desc
	entry   replication.Entry
	attempt int
	receipt dispatch.Receipt

	asked, got time.Duration // the beginning and the end of its RECEIVE
	// The field until is the time up to which the worker may rely on the delivery: its timeout, or the moment when the
	// worker begins an ACK or a RETRY.
	until time.Duration
	given bool          // the worker has begun an ACK or a RETRY
	acks  int           // how many ACKs may have taken effect
	acked time.Duration // when an ACK was known to have taken effect; 0 if none was
}

func (j *job) String() string {
	return fmt.Sprintf("%s (attempt %d)", j.receipt.Text(j.log.ID), j.attempt)
}

func (j *job) timeout() time.Duration { return j.log.Consumer.Workers.Timeout }

// excludes reports whether the entry e must not be delivered to another worker while the job j is in progress.
func (j *job) excludes(e replication.Entry) bool {
	return e.ID == j.entry.ID ||
		j.log.Consumer.Workers.Ordered && slices.Equal(parsePayload(e.Data).key(), parsePayload(j.entry.Data).key())
}

// history returns the part of the receipt that changes with each restart or recovery. A restart of the consumer or a
// recovery invalidates all earlier deliveries.
func (j *job) history() string {
	text := j.receipt.Text(j.log.ID)
	return text[len(text)-16 : len(text)-8]
}

// jobs records what workers have done and were told, and checks each event as it happens.
type jobs struct {
	mu       sync.Mutex // guards the rest, and the jobs
	all      []*job
	cancels  []*cancellation
	replayed atomic.Bool // a RESTART has begun
	// A CREATE, a RESTART or a SKIP … TRIMMED makes the consumer skip the entries that are trimmed. The next two
	// fields track those statements.
	starting  int                                          // how many are under way
	startedAt map[replication.StreamID]replication.EntryID // each stream's last entry when the latest of them ended
}

// cancellation is a statement that cancels an entry.
type cancellation struct {
	log   replication.StreamID
	entry replication.EntryID
	done  time.Duration // when it was known to have taken effect; 0 if it was not
}

func (js *jobs) beginCancel(w *world, log state.Desc, id replication.EntryID) (counted func()) {
	js.mu.Lock()
	defer js.mu.Unlock()
	c := &cancellation{log: log.ID, entry: id}
	js.cancels = append(js.cancels, c)
	return func() {
		js.mu.Lock()
		defer js.mu.Unlock()
		c.done = w.now()
	}
}

// checkUnfinishedLocked checks that the entry of j was not acknowledged or cancelled before this delivery. The only
// excuses are a RESTART, lost records of the consumer, and a recovery that may have replaced the entry.
func (js *jobs) checkUnfinishedLocked(w *world, j *job) {
	stream, exists := w.newest().StreamByID(j.log.Consumer.Stream)
	if !exists || js.replayed.Load() || w.mayHaveLost(j.log.ID) || stream.Surviving(state.Position{Entry: j.entry.ID}) < j.entry.ID {
		return
	}
	if slices.ContainsFunc(js.all, func(o *job) bool {
		return o.log.ID == j.log.ID && o.entry.ID == j.entry.ID && o.acked > 0 && o.acked < j.asked
	}) || slices.ContainsFunc(js.cancels, func(c *cancellation) bool {
		return c.log == j.log.ID && c.entry == j.entry.ID && c.done > 0 && c.done < j.asked
	}) {
		w.fail(doneStaysDone, "%v was acknowledged or cancelled before", j)
	}
}

// beginStart records the beginning of a CREATE, a RESTART or a SKIP … TRIMMED. The returned function records its end.
func (js *jobs) beginStart(w *world, stream replication.StreamID) (end func()) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.starting++
	if js.startedAt == nil {
		js.startedAt = make(map[replication.StreamID]replication.EntryID)
	}
	return func() {
		js.mu.Lock()
		defer js.mu.Unlock()
		js.starting--
		js.startedAt[stream] = w.ledger.last(stream)
	}
}

// mayBeDoneLocked reports whether an entry may have been acknowledged, cancelled or skipped. If e has no Chain, it
// stands for any entry with its id.
func (js *jobs) mayBeDoneLocked(w *world, log state.Desc, e replication.Entry) bool {
	stream, anyChain := log.Consumer.Stream, e.Chain == replication.Entry{}.Chain
	cancelled := func(c *cancellation) bool { return c.log == log.ID && c.entry == e.ID }
	if slices.ContainsFunc(js.cancels, cancelled) || log.Consumer.Workers.Filter != nil && (anyChain || !selects(log, e)) {
		return true
	}
	return slices.ContainsFunc(js.all, func(j *job) bool {
		return j.log.ID == log.ID && j.acks > 0 && j.entry.ID == e.ID && (anyChain || j.entry.Chain == e.Chain)
	}) || (js.starting > 0 || e.ID <= js.startedAt[stream]) && w.ledger.wasTrimmed(stream, e.ID)
}

func (js *jobs) received(w *world, j *job) {
	js.mu.Lock()
	defer js.mu.Unlock()
	w.count("delivery")
	w.ledger.told(j.log.Consumer.Stream, j.entry.ID, j.entry.Term)
	j.got, j.until = w.now(), j.asked+j.timeout()
	if j.attempt > j.log.Consumer.Workers.MaxAttempts {
		w.fail(allDone, "%v should be parked", j)
	}
	due := parsePayload(j.entry.Data).due()
	if !selects(j.log, j.entry) || j.log.Consumer.Workers.Due != 0 && time.Now().Before(due) {
		w.fail(onlySelected, "%v is due at %v", j, due)
	}
	js.checkUnfinishedLocked(w, j)
	for _, e := range w.ledger.line(j.entry.Chain) {
		if e.ID < j.entry.ID && j.excludes(e) && !js.mayBeDoneLocked(w, j.log, e) {
			w.fail(noneOvertakes, "%v is delivered before entry %d is acknowledged", j, e.ID)
		}
	}
	js.compareLocked(w, j)
	js.all = append(js.all, j)
}

// compareLocked checks j against the other deliveries of its entry or its key.
func (js *jobs) compareLocked(w *world, j *job) {
	for _, other := range js.all {
		if other == j || other.log.ID != j.log.ID || !j.excludes(other.entry) || other.history() != j.history() {
			continue
		}
		if max(j.got, other.got) < min(j.until, other.until) {
			w.fail(oneWorker, "%v is out from %v to %v, and %v from %v to %v", j, j.got, j.until, other, other.got, other.until)
		}
		if other.entry.ID == j.entry.ID && other.acked > 0 && (j.asked > other.acked || j.acked > 0) {
			w.fail(doneStaysDone, "%v was acknowledged at %v, and there is also %v", other, other.acked, j)
		}
	}
}

// beginSettle records the beginning of an ACK, a RETRY or a RENEW. The returned function checks the answer.
func (js *jobs) beginSettle(w *world, verb dispatch.Verb, batch []*job) (answered func([]queue.Verdict)) {
	js.mu.Lock()
	defer js.mu.Unlock()
	began, valid := w.now(), make([]time.Duration, len(batch))
	for i, j := range batch {
		valid[i] = j.until
		if verb != dispatch.Renew {
			j.until, j.given = min(j.until, began), true
		}
		if verb == dispatch.Ack {
			j.acks++
		}
	}
	return func(verdicts []queue.Verdict) {
		js.mu.Lock()
		defer js.mu.Unlock()
		for i, j := range batch {
			switch v := verdicts[i]; {
			// An early Expired is an error only for ACK and RENEW. Settle repeats a call whose outcome is unknown. With the
			// other verbs, such as RETRY, the first call ends the delivery, so the repetition rightly gets Expired.
			case v == queue.Expired && (verb == dispatch.Ack || verb == dispatch.Renew) && w.now() < valid[i]:
				w.fail(receiptsCount, "%v has expired before %v", j, valid[i])
			case (v == queue.Done || v == queue.Cancelled) && !js.mayBeDoneLocked(w, j.log, j.entry):
				w.fail(allDone, "%v is said to be done", j)
			case v == queue.Expired && verb == dispatch.Ack:
				j.acks--
			case v == queue.Counts && verb == dispatch.Ack:
				j.acked = w.now()
			case v == queue.Counts && verb == dispatch.Renew && !j.given:
				j.until = began + j.timeout()
			}
			js.compareLocked(w, j)
		}
	}
}

// passed checks that all entries up to a position are done.
func (js *jobs) passed(w *world, p state.Progress) {
	entries := make([]replication.Entry, p.Entry)
	for i := range entries {
		entries[i].ID = replication.EntryID(i + 1)
	}
	js.finished(w, p.Log, entries)
}

// finished checks that some entries are done.
func (js *jobs) finished(w *world, log state.Desc, entries []replication.Entry) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, e := range entries {
		if !js.mayBeDoneLocked(w, log, e) {
			w.fail(allDone, "consumer %d has passed entry %d, which no worker has acknowledged", log.ID, e.ID)
			return
		}
	}
}
