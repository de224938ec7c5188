package queue

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

var anna, ben = Worker{Token: 1, Session: SessionNamed("anna")}, Worker{Token: 2, Session: SessionNamed("ben")}

// kill lets all deliveries time out, and their delays pass.
func (q *Queue) kill() {
	q.elapse(time.Minute)
	q.elapse(10 * time.Minute)
}

// suspected returns a queue whose entries have been killed twice.
func suspected(entries, maxAttempts int, retryFor time.Duration) *Queue {
	q := New(state.Workers{Retries: state.DefaultRetries()}, 0, DefaultLimits())
	q.Retries.MaxAttempts, q.Retries.For = maxAttempts, retryFor
	for range entries {
		q.Admit(nil)
	}
	for range 2 {
		q.Receive(anna, entries)
		q.kill()
	}
	return q
}

// Suspects must hold up neither each other nor new entries, except for a worker that does not name its process.
func TestSuspectsShare(t *testing.T) {
	q := suspected(11, 5, 0)
	q.Admit(nil)
	wantBatch(t, q.Receive(Worker{}, 50), "[{1 3 alone}]")
	wantBatch(t, q.Receive(anna, 50), "[{2 3} {3 3} {4 3} {5 3} {6 3} {7 3} {8 3} {9 3} {12 1}]")
	if q.OffersTo(anna) || !q.OffersTo(ben) || q.Supply() != 0 || q.OwedItem(0) != 0 {
		t.Error("the other suspects must be offered only to another process, and must not stop the cursor")
	}
	q.Ack(q.items[2])
	wantBatch(t, q.Receive(anna, 50), "[{10 3}]")
}

// Wherever a poisonous entry is among many, only that one may be parked, or run alone.
func TestPoisonIsFound(t *testing.T) {
	for _, retryFor := range []time.Duration{0, 3 * time.Hour} {
		for poison := replication.EntryID(1); poison <= 500; poison += 37 {
			q := suspected(500, 5, retryFor)
			for len(q.items) > q.Count(Parked) {
				if !q.Offers() {
					q.elapse(10 * time.Minute)
				}
				batch := q.Receive(anna, 500)
				if slices.ContainsFunc(batch, func(d Delivery) bool { return d.ID == poison }) {
					q.elapse(time.Minute)
					continue
				}
				for _, d := range batch {
					if d.Alone {
						t.Fatalf("entry %d runs alone because of entry %d", d.ID, poison)
					}
					q.Ack(q.items[d.ID])
				}
			}
			if len(q.items) != 1 || q.items[poison].Phase != Parked || !q.items[poison].alone {
				t.Fatalf("entry %d is poisonous, and %v are parked", poison, q.IDs(Parked))
			}
		}
	}
}

// Last attempts must take turns with new entries, and must stop only one of the busy processes.
func TestLastAttemptsTakeTurns(t *testing.T) {
	q := suspected(2, 3, 0)
	for range 4 {
		q.Admit(nil)
	}
	wantBatch(t, q.Receive(anna, 9), "[{1 3 alone}]")
	q.Ack(q.items[1])
	wantBatch(t, q.Receive(anna, 1), "[{3 1}]")
	wantBatch(t, q.Receive(anna, 1), "[{2 3 alone}]")
	wantBatch(t, q.Receive(ben, 1), "[{4 1}]")
	q.Postpone(q.items[2], 0)
	wantBatch(t, q.Receive(ben, 1), "[{5 1}]")
	q.Ack(q.items[3])
	wantBatch(t, q.Receive(anna, 9), "[{2 3 alone}]")
}

// A crash would park an entry that has used its other attempts, so it must not run beside a suspect, whichever comes first.
func TestLastRetryAvoidsSuspects(t *testing.T) {
	q := suspected(1, 5, 0)
	q.Receive(anna, 1)
	q.Admit(nil)
	q.Admit(nil)
	for range 4 {
		for _, d := range q.Receive(anna, 9) {
			q.Retry(q.items[d.ID], 0, "the mail server is down")
		}
		q.elapse(time.Second)
	}
	if q.OffersTo(anna) || q.Supply() != 0 || q.OwedItem(0) != 0 {
		t.Error("the last retries must wait for the suspect, and must not stop the cursor")
	}
	wantBatch(t, q.Receive(ben, 1), "[{2 5}]")
	q.Postpone(q.items[1], 0)
	q.Admit(nil)
	wantBatch(t, q.Receive(ben, 9), "[{4 1}]") // entry 3 would keep the suspect waiting
	q.Ack(q.items[2])
	wantBatch(t, q.Receive(ben, 9), "[{1 3}]")
	q.Ack(q.items[1])
	wantBatch(t, q.Receive(ben, 9), "[{3 5}]")
}
