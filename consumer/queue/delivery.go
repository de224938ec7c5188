package queue

import (
	"cmp"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Delivery is an entry that a worker gets.
type Delivery struct {
	ID      replication.EntryID
	Attempt int  // counted from 1
	Alone   bool // the entry may be crashing its workers, so it should share no process with other entries
}

// Limits of texts, in bytes.
const (
	ErrorMax = 1024
	// The limit for errors once half of Limits.Bytes is used, so that errors alone never stop the cursor.
	errorShort = 48
	nameMax    = 63
)

// Room returns how many more entries may be in flight, given the consumer's pause and max_in_flight.
func (q *Queue) Room() int {
	if q.Flow.Paused == state.On {
		return 0
	}
	return max(0, cmp.Or(q.Flow.MaxInFlight, math.MaxInt32)-q.Count(InFlight))
}

// Offers reports whether Receive would return an entry to a worker that has none.
func (q *Queue) Offers() bool { return q.Count(Ready) > 0 && q.Room() > 0 }

// OffersToAll reports whether Receive would return an entry to any worker, even one that is already running suspects,
// which are entries that may be crashing their workers.
func (q *Queue) OffersToAll() bool { return q.Count(Ready) > q.readyAgain && q.Room() > 0 }

// OffersTo reports whether Receive would return an entry to one worker.
func (q *Queue) OffersTo(w Worker) bool {
	if q.OffersToAll() {
		return true
	}
	items, _ := q.choose(w, 1)
	return len(items) > 0
}

// Receive gives a worker the next entries that are Ready, at most limit, in the order of their ids.
func (q *Queue) Receive(w Worker, limit int) (batch []Delivery) {
	w.Name = Clip(w.Name, nameMax)
	items, alone := q.choose(w, limit)
	for _, it := range items {
		q.ranAlone = false
		it.Worker, it.alone, it.timedOut = w, alone, false
		q.move(it, InFlight, q.Retries.Timeout)
		it.Attempts++ // increment after the move, so that Queue.readyAgain stays correct
		batch = append(batch, it.delivery())
	}
	slices.SortFunc(batch, func(a, b Delivery) int { return cmp.Compare(a.ID, b.ID) })
	return batch
}

func (it *Item) delivery() Delivery { return Delivery{it.ID, it.Attempts, it.alone} }

// Repeat returns what is left of the batch of an earlier Receive, whose answer was lost.
func (q *Queue) Repeat(token uint64) (batch []Delivery) {
	for _, it := range q.batchOf(token) {
		if q.endCancelled(it) {
			continue
		}
		q.Renew(it)
		batch = append(batch, it.delivery())
	}
	return batch
}

// Return takes back those entries of a batch whose ids are greater than the parameter after. The worker has never seen
// them, so their attempts do not count.
func (q *Queue) Return(token uint64, after replication.EntryID) {
	for _, it := range q.batchOf(token) {
		if it.ID > after {
			q.Postpone(it, 0)
		}
	}
}

func (q *Queue) batchOf(token uint64) (batch []*Item) {
	for it := range q.Items(InFlight) {
		if it.Worker.Token == token {
			batch = append(batch, it)
		}
	}
	return batch
}

// Verdict says whether a receipt is still valid. The numbers are part of the wire format.
type Verdict uint8

const (
	Counts    Verdict = iota
	Expired           // the delivery has ended, and the entry is unfinished
	Done              // the entry is finished
	Restarted         // the receipt is from before a restart or a recovery, which the queue's owner has to check
	Cancelled         // the entry was cancelled in flight, so its delivery cannot be renewed
)

func (v Verdict) String() string {
	return [...]string{"counts", "expired", "done", "restarted", "cancelled"}[v]
}

// Find returns the Verdict on a receipt, and the Item if the verdict is Counts (W5).
func (q *Queue) Find(id replication.EntryID, token uint64) (*Item, Verdict) {
	switch it := q.items[id]; {
	case id > q.cursor:
		return nil, Expired
	case it == nil:
		return nil, Done
	case it.Phase != InFlight || it.Worker.Token != token:
		return nil, Expired
	default:
		return it, Counts
	}
}

// FindFinished is like Find, for an acknowledgement. An acknowledgement still counts after a timeout, until the
// entry's next delivery (W5).
func (q *Queue) FindFinished(id replication.EntryID, token uint64) (*Item, Verdict) {
	if it := q.items[id]; it != nil && it.timedOut && it.Worker.Token == token {
		return it, Counts
	}
	return q.Find(id, token)
}

// Ack finishes an Item that FindFinished has returned.
func (q *Queue) Ack(it *Item) {
	q.ranAlone = q.ranAlone || it.alone
	q.finish(it)
}

// Renew restarts the timeout of an Item that Find has returned. The timeout does not shrink, even if the consumer's
// timeout option was lowered.
func (q *Queue) Renew(it *Item) {
	since := it.Since // keep Since, which shows how long the handler has been running
	q.move(it, InFlight, max(it.Wait, q.Retries.Timeout))
	it.Since = since
}

// GrowingDelay is passed as a delay to select the backoff that Queue.Retries configures.
const GrowingDelay time.Duration = -1

// Retry records a failed attempt for an Item that Find has returned.
func (q *Queue) Retry(it *Item, delay time.Duration, why string) {
	it.timeouts = 0
	q.fail(it, delay, why)
}

func (q *Queue) fail(it *Item, delay time.Duration, why string) {
	q.ranAlone = q.ranAlone || it.alone
	if q.endCancelled(it) {
		return
	}
	q.setError(it, why)
	if it.Attempts == 1 {
		it.failedAt = q.Now.Clock
	}
	switch {
	case q.isExhausted(it):
		q.move(it, Parked, 0)
	case delay == GrowingDelay:
		q.move(it, Delayed, it.withJitter(q.Retries.DelayAfter(it.Attempts)))
	default:
		q.move(it, Delayed, delay)
	}
}

// isExhausted reports whether an Item that has just failed gets no further attempt. Without Retries.For, MaxAttempts
// is a strict limit that programs rely on. It then applies even if another entry may have killed the worker during the
// last attempt.
func (q *Queue) isExhausted(it *Item) bool {
	bystander := it.timedOut && !it.alone
	if (q.Retries.For > 0 && bystander) || q.isWithinRetryFor(it) {
		return false
	}
	return it.Attempts >= q.Retries.MaxAttempts
}

func (q *Queue) isWithinRetryFor(it *Item) bool {
	return q.Retries.For > 0 && q.Now.Clock-it.failedAt < q.Retries.For
}

// withJitter adds up to a fifth to a delay, so that entries which have failed together do not come again together. The
// randomness comes from the worker's token.
func (it *Item) withJitter(delay time.Duration) time.Duration {
	const bits = 10
	share := it.Worker.Token * (2*uint64(it.ID) + 1) >> (64 - bits)
	return delay + delay/5*time.Duration(share)>>bits
}

func (q *Queue) setError(it *Item, why string) {
	q.bytes -= it.size()
	room := max(0, q.limits.Bytes/2-q.bytes-len(it.key))
	it.Error = Clip(why, min(ErrorMax, errorShort+room))
	q.bytes += it.size()
}

// Postpone ends the delivery of an Item that Find has returned, and does not count the delivery as an attempt.
func (q *Queue) Postpone(it *Item, delay time.Duration) {
	if q.endCancelled(it) {
		return
	}
	it.Attempts--
	if delay > 0 {
		q.putOff(it, delay)
	} else {
		q.move(it, Ready, 0)
	}
}

// putOff delays an Item that has not failed. The Item does not count as waiting until the delay ends.
func (q *Queue) putOff(it *Item, delay time.Duration) {
	it.putOffTo = q.Now.Wall + delay.Microseconds()
	q.move(it, Delayed, delay)
}

func (q *Queue) endDelay(it *Item) {
	it.putOffTo = min(it.putOffTo, q.Now.Wall)
	q.move(it, Ready, 0)
}

// Park parks an Item that Find has returned, whatever attempts it has left.
func (q *Queue) Park(it *Item, why string) {
	if q.endCancelled(it) {
		return
	}
	q.setError(it, why)
	q.move(it, Parked, 0)
}

// StartTimeouts starts the timeouts of the deliveries in the last record, or of all deliveries after the queue was
// rebuilt from its log (W4).
func (q *Queue) StartTimeouts() {
	for _, it := range q.starting {
		if it.Phase == InFlight {
			q.timers.Delete(it)
			it.due = q.Now.Clock + it.Wait
			q.timers.Set(it)
		}
	}
	clear(q.starting)
	q.starting = q.starting[:0]
}

// NextDue returns the Time.Clock at which Expire has something to do.
func (q *Queue) NextDue() (due time.Duration, ok bool) {
	if it, ok := q.timers.Min(); ok {
		return it.due, true
	}
	return 0, false
}

// Expire ends the timeouts and the delays that are over.
func (q *Queue) Expire() {
	for it, ok := q.timers.Min(); ok && it.due <= q.Now.Clock; it, ok = q.timers.Min() {
		if it.Phase == Delayed {
			q.endDelay(it)
			continue
		}
		it.timedOut, it.timeouts = true, it.timeouts+1
		q.fail(it, GrowingDelay, "not acknowledged within "+it.Wait.String())
	}
}

// Clip truncates text to at most n bytes, at a character boundary. It copies the result, so that the rest of the text
// can be garbage collected.
func Clip(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return string([]byte(text[:n]))
}
