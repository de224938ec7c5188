package queue

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// ordered returns a queue that has admitted an entry for each letter of keys.
func ordered(keys string) *Queue {
	q := New(state.Workers{Ordered: true, Retries: state.DefaultRetries()}, 0, DefaultLimits())
	for _, key := range []byte(keys) {
		q.Admit([]byte{key})
	}
	return q
}

func wantBatch(t *testing.T, got []Delivery, want string) {
	t.Helper()
	if strings.NewReplacer(" false", "", "true", "alone").Replace(fmt.Sprint(got)) != want {
		t.Fatalf("entries and attempts are %v, want %s", got, want)
	}
}

func (q *Queue) elapse(d time.Duration) {
	q.Now.Clock += d
	q.Expire()
}

// Delays must double, and an entry that kills its workers must be parked without the rest of its batch.
func TestPoison(t *testing.T) {
	q := ordered("aba")
	q.Retries.MaxAttempts = 4
	for attempt := 1; attempt < 3; attempt++ {
		wantBatch(t, q.Receive(Worker{}, 9), fmt.Sprintf("[{1 %d} {2 %[1]d}]", attempt))
		q.elapse(30 * time.Second)
		q.elapse(time.Second<<(attempt-1) - 1)
		wantBatch(t, q.Receive(Worker{}, 9), "[]")
		q.elapse(1)
	}
	wantBatch(t, q.Receive(Worker{}, 9), "[{1 3 alone}]")
	wantBatch(t, q.Receive(Worker{}, 9), "[{2 3 alone}]")
	q.Ack(q.items[2])
	q.elapse(time.Hour)
	q.elapse(time.Hour)
	wantBatch(t, q.Receive(Worker{}, 9), "[{1 4 alone}]")
	q.elapse(time.Hour)
	if q.Position() != 0 || q.Backlog() != (state.Backlog{Parked: 1, Oldest: 4, Extended: true, Needed: 4, Finished: 1, Blocked: 1}) {
		t.Fatalf("the position is %d, with %+v", q.Position(), q.Backlog())
	}
	q.Skip(q.IDs(Parked))
	wantBatch(t, q.Receive(Worker{}, 9), "[{3 1}]")
}

// A fold must give the same state, in which a timeout begins again, and a lost answer can be repeated.
func TestFold(t *testing.T) {
	q, next := ordered("abca"), ordered("")
	for i, step := range []func(){
		func() { q.Receive(Worker{Token: 7, Name: "anna", Node: 2}, 9) },
		func() { q.Ack(q.items[1]); q.Retry(q.items[2], time.Hour, "no") },
		func() { q.Admit([]byte("c")); q.elapse(29 * time.Second) },
	} {
		step()
		if err := next.Fold(q.Record(i == 0), true); err != nil || !bytes.Equal(next.Record(true), q.Record(true)) {
			t.Fatalf("the states differ after step %d: %v", i, err)
		}
	}
	next.Resume(next.Cursor())
	next.elapse(30*time.Second - 1)
	wantBatch(t, next.Repeat(7), "[{3 1}]")
	if _, verdict := next.Find(3, 8); verdict != Expired {
		t.Errorf("the receipt of another delivery: %v", verdict)
	}
	next.Resume(3) // a recovery has lost the entries after it
	wantBatch(t, next.Receive(Worker{}, 9), "[]")
}

// The end of a timeout that walle.deliveries shows must move with a renewal, but not with the records of other entries.
func TestDueAt(t *testing.T) {
	q, shown := ordered("abc"), ordered("")
	q.Receive(Worker{}, 3)
	q.elapse(10 * time.Second)
	q.Renew(q.items[2])
	q.elapse(10 * time.Second)
	q.Ack(q.items[3])
	if err := shown.Fold(q.Record(true), true); err != nil {
		t.Fatal(err)
	}
	shown.Now.Wall = shown.Now.Clock.Microseconds()
	shown.Resume(shown.Cursor())
	for id, want := range map[replication.EntryID]int64{1: 30, 2: 40} {
		if got := shown.items[id].DueAt(shown.Now).Unix(); got != want {
			t.Errorf("entry %d is due at second %d, want %d", id, got, want)
		}
	}
}

// The entries behind a stuck key must neither take memory nor stop other keys, and must all come in order afterwards.
func TestStuckKey(t *testing.T) {
	const stuck = 20_000
	q := ordered(strings.Repeat("a", stuck) + "b")
	if size := len(q.Record(true)); q.followers > q.limits.PerKey || size > 32 {
		t.Errorf("%d entries are remembered, and a snapshot has %d bytes", q.followers, size)
	}
	wantBatch(t, q.Receive(Worker{}, 9), "[{1 1} {20001 1}]")
	for id := replication.EntryID(1); id < stuck; id++ {
		q.Ack(q.items[id])
		if s, ok := q.NextSearch(); ok {
			var ids []replication.EntryID
			for found := s.From; found <= stuck && len(ids) < s.Limit; found++ {
				ids = append(ids, found)
			}
			q.Found(s, ids)
		}
		if got := q.Receive(Worker{}, 9); !slices.Equal(got, []Delivery{{id + 1, 1, false}}) || q.Position() != id {
			t.Fatalf("after entry %d come %v, at position %d", id, got, q.Position())
		}
	}
}

// The largest snapshot must fit into an entry.
func TestSnapshotFits(t *testing.T) {
	q, long := ordered(""), strings.Repeat("é", ErrorMax)
	q.Now = Time{Clock: 1 << 60, Wall: 1 << 55}
	for id := range q.limits.Cancelled {
		q.cancelled.add(replication.EntryID(id+1) << 20)
	}
	for i := 0; !q.Full(); i++ {
		q.Admit(fmt.Appendf(nil, "%d", i))
	}
	for _, d := range q.Receive(Worker{Token: 1 << 63, Name: long, Node: ^replication.NodeID(0), Session: 1 << 31}, 1<<20) {
		q.Retry(q.items[d.ID], 1<<51, long)
	}
	if size := len(q.Record(true)); size > 15<<20 {
		t.Errorf("it has %d bytes", size)
	}
}

// After a takeover, the end of an entry must not make the queue need finished ones, which may be trimmed.
func TestNeedsNoFinishedEntry(t *testing.T) {
	before, q := ordered("abaca"), ordered("")
	before.Receive(Worker{}, 9)
	before.Ack(before.items[2])
	before.Ack(before.items[4])
	if err := q.Fold(before.Record(true), true); err != nil {
		t.Fatal(err)
	}
	q.Resume(q.Cursor())
	q.Ack(q.items[1])
	s, _ := q.NextSearch()
	if q.Needed() != 3 || s.From != 4 {
		t.Fatalf("it needs entry %d, and searches from %d", q.Needed(), s.From)
	}
	q.Found(s, []replication.EntryID{5})
	wantBatch(t, q.Receive(Worker{}, 9), "[{3 1}]")
	q.Ack(q.items[3])
	wantBatch(t, q.Receive(Worker{}, 9), "[{5 1}]")
}

// A search that is cut short must continue where it has stopped, and only after the other keys have had their turn.
func TestSearchKeepsItsPlace(t *testing.T) {
	before, q := ordered("abab"+strings.Repeat("c", 100)+"ab"), ordered("")
	before.Receive(Worker{}, 9)
	if err := q.Fold(before.Record(true), true); err != nil {
		t.Fatal(err)
	}
	q.Resume(q.Cursor())
	q.Ack(q.items[1])
	q.Ack(q.items[2])
	search := func(key string, from, to replication.EntryID, found ...replication.EntryID) {
		t.Helper()
		s, _ := q.NextSearch()
		if s.Key != key || s.From != from {
			t.Fatalf("the search is %+v, want key %s from entry %d", s, key, from)
		}
		s.To = to
		q.Found(s, found)
	}
	search("a", 4, 50)
	search("b", 5, 106, 106)
	wantBatch(t, q.Receive(Worker{}, 9), "[{4 1}]")
	search("a", 51, 50) // it has failed
	search("a", 51, 105, 105)
	wantBatch(t, q.Receive(Worker{}, 9), "[{3 1}]")
	q.Ack(q.items[3])
	search("a", 106, 106)
	wantBatch(t, q.Receive(Worker{}, 9), "[{105 1}]")
}

// Whoever gives up a trimmed entry by its id has not given up the trimmed entries behind it.
func TestSkipOfTrimmedEntry(t *testing.T) {
	for name, skip := range map[string]func(*Queue){
		"Skip":   func(q *Queue) { q.Skip([]replication.EntryID{1}) },
		"Cancel": func(q *Queue) { q.Cancel([]Entry{{ID: 1, Excluded: true}}) },
	} {
		q := ordered("aaaa")
		q.Receive(Worker{}, 9)
		q.Park(q.items[1], "no")
		q.Trim(4)
		skip(q)
		if q.Needed() != 2 {
			t.Errorf("after %s it needs entry %d, want 2", name, q.Needed())
		}
		q.SkipTrimmed()
		wantBatch(t, q.Receive(Worker{}, 9), "[{4 1}]")
	}
}

// Long errors of delayed entries must not stop the others.
func TestLongErrors(t *testing.T) {
	q, long := ordered(""), strings.Repeat("x", ErrorMax)
	for i := 0; !q.Full(); i++ {
		q.Admit(fmt.Appendf(nil, "%d", i))
		q.Retry(q.items[q.Receive(Worker{}, 1)[0].ID], time.Hour, long)
	}
	if n := q.Count(Delayed); n != q.limits.Items || q.items[1].Error != long {
		t.Errorf("it is full with %d entries, and the first error has %d bytes", n, len(q.items[1].Error))
	}
}

func scheduled(due ...int64) *Queue {
	q := New(state.Workers{Due: 1, Retries: state.DefaultRetries()}, 0, DefaultLimits())
	for i, at := range due {
		q.Pass(Entry{ID: replication.EntryID(i + 1), Due: at})
	}
	return q
}

// An entry that is due early must not be overtaken by each earlier entry that is released after it.
func TestDueOrder(t *testing.T) {
	q := scheduled(30, 31, 32, 11, 10)
	q.Now.Wall = 100
	q.Release(1) // the dispatcher releases one more than workers ask for
	for _, want := range []string{"[{5 1}]", "[{4 1}]", "[{1 1}]", "[{2 1}]"} {
		q.Release(1)
		wantBatch(t, q.Receive(Worker{}, 1), want)
	}
}

// The position must pass the finished entries before a distant one, even if the agenda does not remember all of those.
func TestPositionReachesDistantEntry(t *testing.T) {
	const distant = 100 * soonMicros
	due := slices.Concat([]int64{1, 0, 0}, slices.Repeat([]int64{distant}, 2*DefaultLimits().Soon))
	q := scheduled(due...)
	q.Now.Wall = 1
	q.Release(9)
	for _, d := range q.Receive(Worker{}, 9) {
		q.Ack(q.items[d.ID])
	}
	s := q.NextSurvey()
	if s == nil {
		t.Fatal("no survey looks for the first entry that waits")
	}
	for id := s.From; id <= s.To; id++ {
		s.Add(Entry{ID: id, Due: due[id-1]})
	}
	q.Surveyed(s)
	if q.Position() != 3 || q.NextSurvey() != nil {
		t.Errorf("the position is %d", q.Position())
	}
}

// The Survey for the position must not hold up an entry that falls due meanwhile, nor bring it back.
func TestReleaseDuringSurvey(t *testing.T) {
	const distant = 100 * soonMicros
	due := slices.Concat([]int64{1, 0}, slices.Repeat([]int64{distant}, 2*DefaultLimits().Soon))
	q := scheduled(due...)
	q.Now.Wall = 1
	q.Release(1)
	wantBatch(t, q.Receive(Worker{}, 9), "[{1 1} {2 1}]")
	s := q.NextSurvey()
	for id := s.From; id <= s.To; id++ {
		s.Add(Entry{ID: id, Due: due[id-1]})
	}
	q.Now.Wall = distant
	q.Release(1)
	wantBatch(t, q.Receive(Worker{}, 9), "[{3 1}]")
	q.Ack(q.items[3])
	q.Surveyed(s)
	q.Release(1)
	wantBatch(t, q.Receive(Worker{}, 9), "[{4 1}]")
}

// A trim must park an entry that has had an attempt, even after RETRY … PARKED, and not make the consumer lost.
func TestTrimAfterUnpark(t *testing.T) {
	for _, why := range []string{"failed", ""} {
		q := scheduled(0, 0)
		q.Receive(Worker{Token: 1}, 1)
		q.Park(q.items[1], why)
		q.Unpark(q.IDs(Parked))
		q.Trim(2)
		if q.Needed() != 2 || q.Count(Parked) != 1 {
			t.Errorf("with the error %q it needs entry %d, and has %d parked", why, q.Needed(), q.Count(Parked))
		}
	}
}

// An entry that was given back has had no attempt, so its trim must make the consumer lost.
func TestTrimAfterReturn(t *testing.T) {
	q := scheduled(0, 0)
	q.Receive(Worker{Token: 1}, 1)
	q.Return(1, 0)
	q.Trim(2)
	if q.Needed() != 1 || q.Count(Parked) != 0 {
		t.Errorf("it needs entry %d, and has %d parked", q.Needed(), q.Count(Parked))
	}
}
