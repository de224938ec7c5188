package queue

import (
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// An acknowledgement must count from a timeout until the next delivery, and never after a reported failure.
func TestLateAck(t *testing.T) {
	q := ordered("abc")
	q.Receive(Worker{Token: 7}, 9)
	q.Retry(q.items[3], time.Hour, "no")
	q.elapse(time.Minute)
	q.elapse(time.Minute)
	wantBatch(t, q.Receive(Worker{Token: 8}, 1), "[{1 2}]")
	for i, want := range []Verdict{Expired, Counts, Expired} {
		if _, got := q.FindFinished(replication.EntryID(i+1), 7); got != want {
			t.Errorf("entry %d: %v, want %v", i+1, got, want)
		}
	}
}

// With Retries.For, an entry must be parked neither sooner, nor for a crash that it has shared with others.
func TestRetryFor(t *testing.T) {
	q := ordered("a")
	q.Retries.MaxAttempts, q.Retries.For = 1, time.Hour
	q.elapse(24 * time.Hour)
	for range 2 {
		q.Receive(Worker{}, 1)
		q.Retry(q.items[1], 0, "down")
		q.elapse(59 * time.Minute)
	}
	wantBatch(t, q.Receive(Worker{}, 1), "[{1 3}]")
	q.elapse(time.Minute)
	q.elapse(time.Minute)
	wantBatch(t, q.Receive(Worker{}, 1), "[{1 4 alone}]")
	q.Postpone(q.items[1], 0)
	wantBatch(t, q.Receive(Worker{}, 1), "[{1 4 alone}]")
	q.elapse(time.Minute)
	if q.Count(Parked) != 1 {
		t.Errorf("it is %v", q.items[1].Phase)
	}
}

// Entries that fail together must come again at different times, and none before its delay.
func TestJitter(t *testing.T) {
	q, delays := ordered("abcdefgh"), make(map[time.Duration]bool)
	for _, d := range q.Receive(Worker{Token: 0x9e3779b97f4a7c15}, 9) {
		it := q.items[d.ID]
		q.Retry(it, GrowingDelay, "down")
		if delays[it.Wait] || it.Wait < time.Second || it.Wait > 1200*time.Millisecond {
			t.Errorf("entry %d waits %v, after %v", d.ID, it.Wait, delays)
		}
		delays[it.Wait] = true
	}
}

// A quiet key must not wait for the backlog of busy ones.
func TestQuietKey(t *testing.T) {
	q := ordered(strings.Repeat("abcd", 500) + "q")
	for range 4 * turnLength {
		q.Ack(q.items[q.Receive(Worker{}, 1)[0].ID])
	}
	wantBatch(t, q.Receive(Worker{}, 2), "[{65 1} {2001 1}]")
}

// Scheduled entries must take bounded memory, and a takeover must read only a small part of them for the next one.
func TestManyScheduled(t *testing.T) {
	const entries, hour = 100_000, 3600e6
	limits, options := DefaultLimits(), state.Workers{Due: 1}
	limits.Stretches, limits.Stretch = 100, 100
	q := New(options, 0, limits)
	for id := range int64(entries) {
		q.Pass(Entry{ID: replication.EntryID(id + 1), Due: hour * (1 + id*7919%entries)})
	}
	snapshot := q.Record(true)
	next, err := Restore(options, snapshot, limits)
	if err != nil || len(snapshot) > 3000 || q.agenda.remembered > limits.Stretches*limits.Soon {
		t.Fatalf("a snapshot has %d bytes, and %d entries are remembered: %v", len(snapshot), q.agenda.remembered, err)
	}
	if s := next.NextSurvey(); s.To-s.From > entries/40 || next.Backlog().Scheduled != entries {
		t.Errorf("it reads entries %d to %d, with %+v", s.From, s.To, next.Backlog())
	}
}

// An entry that was cancelled together with its whole stretch must stay cancelled if earlier records are lost.
func TestSalvageOfDroppedStretch(t *testing.T) {
	options, e := state.Workers{Due: 1}, Entry{ID: 1, Due: 1}
	q, salvaged := New(options, 0, DefaultLimits()), New(options, 0, DefaultLimits())
	q.Pass(e)
	q.Cancel([]Entry{e})
	if err := salvaged.Salvage(q.Record(false), true); err != nil || salvaged.Awaits(e) {
		t.Errorf("the entry is awaited again: %v", err)
	}
}

// So must one that was cancelled while the entries behind it were being searched.
func TestSalvageOfStandIn(t *testing.T) {
	q, salvaged, e := ordered(""), ordered(""), Entry{ID: 2, Key: []byte("a")}
	q.limits.PerKey = 1
	for range 3 {
		q.Admit(e.Key)
	}
	q.Ack(q.items[1])
	q.Cancel([]Entry{e})
	if err := salvaged.Salvage(q.Record(false), true); err != nil || q.Count(Seeking) != 1 || salvaged.Awaits(e) {
		t.Errorf("the entry is awaited again: %v", err)
	}
}

// Hasten must not run a scheduled entry that is Delayed because the clock was ahead.
func TestHastenAfterClockJump(t *testing.T) {
	q := New(state.Workers{Due: 1, Retries: state.DefaultRetries()}, 0, DefaultLimits())
	q.Now.Wall = 9e9
	q.Pass(Entry{ID: 1, Due: 8e9})
	q.Release(1)
	q.Now.Wall = 1e9
	q.Pass(Entry{ID: 2, Due: 5e9})
	wantBatch(t, q.Receive(Worker{Token: 7}, 9), "[{1 1}]")
	q.Postpone(q.items[1], time.Hour)
	q.Hasten(q.IDs(Delayed))
	wantBatch(t, q.Receive(Worker{Token: 8}, 9), "[{1 1}]")
}

// The records of release 0.4 do not count the entries behind a key. Up to three must count, and all after a Search.
func TestCountsAfterUpgrade(t *testing.T) {
	for entries := 1; entries < 7; entries++ {
		q := ordered("")
		// cursor | clock | cursor - id | phase | flags | key | next - id | attempts
		record := []byte{byte(entries), 0, byte(entries - 1), byte(Ready), 0, 1, 'a', byte(min(entries-1, 1)), 0}
		if entries > 2 {
			record[4] = flagSeveral
		}
		if err := q.Fold(record, false); err != nil {
			t.Fatal(err)
		}
		q.Resume(q.Cursor())
		for left, want := entries, min(entries, 3); left > 0; left, want = left-1, left-1 {
			if s, ok := q.NextSearch(); ok {
				q.Found(s, []replication.EntryID{1, 2, 3, 4, 5, 6}[s.From-1:s.To])
			}
			if got := entries - q.Backlog().Finished; got != want {
				t.Errorf("%d of %d entries are left, and it counts %d", left, entries, got)
			}
			q.Ack(q.items[q.Position()+1])
			if left > 1 && q.Backlog().Finished >= entries {
				t.Errorf("%d entries are left, and it counts none", left-1)
			}
		}
	}
}

// A cancelled entry that is abandoned must not make its stretch look done while another entry waits there.
func TestAbandonedAndCancelled(t *testing.T) {
	q := ordered("")
	lost, kept := Entry{ID: 2, Due: 200}, Entry{ID: 1, Due: 100}
	q.Pass(kept)
	q.Pass(lost)
	q.Cancel([]Entry{lost})
	q.SkipAbandoned(2, 5)
	if q.Cancelled(2) || q.Cursor() != 5 {
		t.Errorf("the entry still counts as cancelled, or the cursor is at %d", q.Cursor())
	}
	q.Now.Wall = 300
	q.Release(2)
	q.SkipAbandoned(2, 5)
	if got := q.IDs(Ready); len(got) != 1 || got[0] != 1 {
		t.Errorf("entries %v are ready", got)
	}
}
