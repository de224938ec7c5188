package queue

import (
	"slices"
	"time"
	"unicode/utf8"

	"github.com/walle-log/walle/replication"
)

// Delivery is an entry that a worker gets.
type Delivery struct {
	ID      replication.EntryID
	Attempt int // from 1 on
}

// Limits of texts, in bytes.
const (
	ErrorMax   = 1024
	errorShort = 48 // once half of Limits.Bytes is used, so that errors alone never stop the cursor
	nameMax    = 63
)

// Receive gives a worker the first entries that are Ready, at most limit.
func (q *Queue) Receive(w Worker, limit int) (batch []Delivery) {
	w.Name = Clip(w.Name, nameMax)
	for len(batch) < limit {
		_, it, ok := q.byPhase[Ready].Min()
		if !ok {
			break
		}
		// An entry that kills its workers makes its whole batch time out. The others must not be parked with it.
		if it.timedOut && it.Attempts+1 >= q.Retries.MaxAttempts {
			if len(batch) > 0 {
				break
			}
			limit = 1
		}
		it.Attempts++
		it.Worker = w
		q.move(it, InFlight, q.Retries.Timeout)
		batch = append(batch, Delivery{it.ID, it.Attempts})
	}
	return batch
}

// Repeat returns what is left of the batch of an earlier Receive, whose answer was lost.
func (q *Queue) Repeat(token uint64) (batch []Delivery) {
	for _, it := range q.batchOf(token) {
		q.Renew(it)
		batch = append(batch, Delivery{it.ID, it.Attempts})
	}
	return batch
}

// Return takes back the entries of a batch after an id, which its worker has never seen. Their attempts do not count.
func (q *Queue) Return(token uint64, after replication.EntryID) {
	for _, it := range q.batchOf(token) {
		if it.ID > after {
			it.Attempts--
			q.move(it, Ready, 0)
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

// Verdict says whether a receipt counts. Nodes exchange the numbers.
type Verdict uint8

const (
	Counts    Verdict = iota
	Expired           // the delivery has ended, and the entry is unfinished
	Done              // the entry is finished
	Restarted         // the receipt is from before a restart or a recovery, which the queue's owner has to check
)

func (v Verdict) String() string { return [...]string{"counts", "expired", "done", "restarted"}[v] }

// Find returns the Item of a receipt, if that Counts (W5).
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

// Ack finishes an Item that Find has returned.
func (q *Queue) Ack(it *Item) { q.finish(it) }

// Renew starts the timeout of an Item that Find has returned again. It stays as long even if the option was lowered.
func (q *Queue) Renew(it *Item) { q.move(it, InFlight, max(it.Wait, q.Retries.Timeout)) }

// GrowingDelay stands for the delay that Retries give.
const GrowingDelay time.Duration = -1

// Retry ends the attempt of an Item that Find has returned as a failure.
func (q *Queue) Retry(it *Item, delay time.Duration, why string) {
	q.bytes -= it.size()
	room := max(0, q.limits.Bytes/2-q.bytes-len(it.key))
	it.Error, it.timedOut = Clip(why, min(ErrorMax, errorShort+room)), false
	q.bytes += it.size()
	switch {
	case it.Attempts >= q.Retries.MaxAttempts:
		q.move(it, Parked, 0)
	case delay == GrowingDelay:
		q.move(it, Delayed, q.Retries.DelayAfter(it.Attempts))
	default:
		q.move(it, Delayed, delay)
	}
}

// Unpark gives parked entries all their attempts again, and returns which of ids were parked.
func (q *Queue) Unpark(ids []replication.EntryID) []replication.EntryID {
	ids = q.parkedAmong(ids)
	for _, id := range ids {
		q.items[id].Attempts = 0
		q.move(q.items[id], Ready, 0)
	}
	return ids
}

// Skip gives parked entries up, and returns which of ids were parked.
func (q *Queue) Skip(ids []replication.EntryID) []replication.EntryID {
	ids = q.parkedAmong(ids)
	for _, id := range ids {
		q.finish(q.items[id])
	}
	return ids
}

// ParkedIDs lists the parked entries.
func (q *Queue) ParkedIDs() []replication.EntryID { return q.byPhase[Parked].Keys() }

func (q *Queue) parkedAmong(ids []replication.EntryID) []replication.EntryID {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id replication.EntryID) bool {
		return q.items[id] == nil || q.items[id].Phase != Parked
	})
}

// StartTimeouts begins the timeouts of the deliveries in the last record, or in a fold (W4).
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
			q.move(it, Ready, 0)
			continue
		}
		q.Retry(it, GrowingDelay, "not acknowledged within "+it.Wait.String())
		it.timedOut = true
	}
}

// Clip returns the whole characters in the first n bytes of a text, without keeping the rest in memory.
func Clip(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return string([]byte(text[:n]))
}
