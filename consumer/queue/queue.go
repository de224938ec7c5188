package queue

import (
	"iter"
	"slices"
	"time"

	"github.com/tidwall/btree"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Phase is the state of an Item. The numbers are part of the record format.
type Phase uint8

const (
	done     Phase = iota // the Item has left the queue
	Ready                 // waits for a worker
	InFlight              // waits for its acknowledgement
	Delayed               // waits for the end of its delay
	Parked                // waits for a person to unpark or skip it
	Seeking               // waits for a Search for the next entries of its key
	phases
)

func (p Phase) String() string {
	return [...]string{"done", "ready", "in_flight", "delayed", "parked", "seeking"}[p]
}

// Worker is the receiver of a delivery.
type Worker struct {
	Token   uint64 // a random number for each RECEIVE. With an entry's id it names one delivery
	Name    string
	Node    replication.NodeID
	Session uint32 // distinguishes the workers of a node, or names a whole process (see SessionNamed)
}

// Item is an unfinished entry that the cursor has passed.
type Item struct {
	ID        replication.EntryID
	Phase     Phase
	Attempts  int
	Worker    Worker        // of the last attempt
	Error     string        // the error of the last attempt that failed
	Since     int64         // the wall clock in µs when the Phase began; only for display
	Wait      time.Duration // the length of the timeout or the delay
	Cancelled bool          // the Item is InFlight, and will be done when that delivery ends

	due      time.Duration // when Wait ends, by Time.Clock
	recorded time.Duration // the value of due in the log, before Resume restarted the timeout
	putOffTo int64         // when its last postponement ends or has ended, by Time.Wall; 0 if it has had none
	failedAt time.Duration // when its first attempt failed, by Time.Clock
	timeouts int           // the number of timeouts since a worker last reported a failure
	timedOut bool          // the last delivery timed out, so its acknowledgement still counts
	alone    bool          // the last Delivery was Alone
	dirty    bool          // the Item is in Queue.dirty
	released bool          // the Item is in Queue.released
	lane
}

// Footprint estimates the bytes that an Item takes in memory.
func (it *Item) Footprint() int64 {
	const fields = 256
	return int64(fields + len(it.key) + len(it.Error) + len(it.Worker.Name))
}

// Time is the time of a decision.
type Time struct {
	Clock time.Duration // monotonic; after a fold it goes on from Queue.Now
	Wall  int64         // µs since 1970
}

// Limits bound the memory of a Queue (W6).
type Limits struct {
	Items     int // the cursor stops at this many Items
	Bytes     int // the cursor also stops when the Items' keys and errors take this many bytes
	Followers int // how many entries the lanes remember in total; each lane may always remember its first entry
	PerKey    int // how many entries one lane remembers
	Cancelled int // how many cancelled entries may await their turn
	Stretches int // how many ranges of scheduled entries (see stretch) the agenda may have
	Stretch   int // how many ids a stretch may span, unless it results from a merge
	// How many of its earliest entries each stretch may always remember; Followers bounds any further ones.
	Soon int
}

// DefaultLimits returns limits with which a snapshot fits into one entry of 16 MiB.
func DefaultLimits() Limits {
	return Limits{Items: 1 << 16, Bytes: 4 << 20, Followers: 1 << 18, PerKey: 1 << 10,
		Cancelled: 1 << 18, Stretches: 1 << 12, Stretch: 1 << 10, Soon: 16}
}

// Queue is the state of one consumer with workers. It decides which entry each worker gets, and tracks each delivery
// until the entry is done.
//
// For example, in an ordered queue where entries 1 and 3 have key a and entry 2 has key b, Receive delivers 1 and 2.
// Entry 3 becomes Ready only when entry 1 is acknowledged.
//
// A list of all unfinished entries would be simpler, but it would grow with the backlog. A Queue keeps only a cursor
// and a bounded number of Items, and reads the stream again for the rest (W6).
//
// The owner sets the exported fields before each round of decisions.
type Queue struct {
	Retries state.Retries
	Flow    state.Flow
	Now     Time

	ordered   bool
	limits    Limits
	cursor    replication.EntryID
	items     map[replication.EntryID]*Item
	agenda    agenda
	cancelled cancellations
	kept      replication.EntryID // the first entry that is not known to be trimmed

	// The following fields are derived from the Items.
	byKey     map[string]*Item // empty unless ordered
	byPhase   [phases]byID[*Item]
	untried   idSet         // the Items for which isUntried is true
	timers    sorted[*Item] // the InFlight and Delayed Items, ordered by Item.due
	bytes     int
	followers int
	behind    [phases]int // the sum of lane.behind
	line      line        // empty unless ordered

	sought replication.EntryID // the Item of the last Search; kept only in memory

	// released has the scheduled entries that are Ready for the first time, in the order of their due times. That
	// order is kept only in memory, and no rule depends on it.
	released []*Item

	readyAgain int  // the number of Ready Items that have failed before; only these can be withheld from a worker
	ranAlone   bool // an entry has run alone since the last delivery, so other entries go first; kept only in memory

	dirty    []*Item // changed since the last record
	decided  bool    // more than the cursor has changed since the last record
	finished bool    // an entry was acknowledged or given up since the last record
	starting []*Item // InFlight Items whose timeouts have not started yet
}

// New returns a queue in which all entries up to position are done.
func New(options state.Workers, position replication.EntryID, limits Limits) *Queue {
	sooner := func(a, b *Item) bool { return a.due < b.due || a.due == b.due && a.ID < b.ID }
	q := &Queue{
		Retries: options.Retries, ordered: options.Ordered, limits: limits, cursor: position,
		items: make(map[replication.EntryID]*Item), byKey: make(map[string]*Item),
		Flow: options.Flow, agenda: newAgenda(limits), line: newLine(),
		timers: btree.NewBTreeGOptions(sooner, btree.Options{NoLocks: true}),
	}
	q.cancelled.ids, q.untried = new(btree.Set[replication.EntryID]), new(btree.Set[replication.EntryID])
	for p := range q.byPhase {
		q.byPhase[p] = new(btree.Map[replication.EntryID, *Item])
	}
	return q
}

// Count returns how many Items are in a phase.
func (q *Queue) Count(p Phase) int { return q.byPhase[p].Len() }

// Items yields the Items in the given phases, one phase after the other, each in the order of ids. The queue must not
// change meanwhile.
func (q *Queue) Items(of ...Phase) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		for i, more := 0, true; i < len(of) && more; i++ {
			q.byPhase[of[i]].Scan(func(_ replication.EntryID, it *Item) bool {
				more = yield(it)
				return more
			})
		}
	}
}

func (q *Queue) all() iter.Seq[*Item] { return q.Items(Ready, InFlight, Delayed, Parked, Seeking) }

// Position returns the highest id up to which every entry is done.
func (q *Queue) Position() replication.EntryID {
	return min(q.first(Ready, InFlight, Delayed, Parked, Seeking), q.agenda.first()) - 1
}

// Needed returns the first entry that waits for its first attempt. If that entry is trimmed, the consumer is lost.
//
// Needed ignores entries that have failed or were delayed, because Trim would park those without making the consumer
// lost. It has to ignore them even before Trim runs: the consumer's state and warnings are computed from the last
// record, which may be older than the trim.
func (q *Queue) Needed() replication.EntryID {
	needed := min(q.cursor+1, q.agenda.first())
	if id, ok := q.untried.Min(); ok {
		needed = min(needed, id)
	}
	for it := range q.Items(Seeking) {
		if it.ID >= needed {
			break
		}
		needed = min(needed, max(it.ID, it.givenUp+1))
	}
	return needed
}

// Backlog returns a summary of the queue.
func (q *Queue) Backlog() state.Backlog {
	b := state.Backlog{InFlight: q.Count(InFlight), Delayed: q.Count(Delayed), Parked: q.Count(Parked),
		Oldest: q.first(Ready, InFlight, Delayed, Seeking)}
	b.Extended, b.Needed, b.Blocked, b.Full = true, q.Needed(), q.behind[Parked], q.Jammed()
	passed := q.cancelled.upTo(q.cursor)
	b.Scheduled = max(0, q.agenda.waiting-passed)
	// If the earliest entry is cancelled, only reading the Spans finds the next due time.
	if s, ok := q.agenda.byLeast.Min(); ok && !q.Cancelled(s.least.id) {
		b.NextDue = s.least.due
	}
	b.Finished = int(q.cursor) - len(q.items) - b.Scheduled + q.cancelled.ids.Len() - passed
	for _, n := range q.behind {
		b.Finished -= n
	}
	b.Finished = max(b.Finished, int(q.Position()))
	return b
}

// first returns the first entry that is in one of the given phases. If there is none, it returns the entry after the
// cursor.
func (q *Queue) first(of ...Phase) replication.EntryID {
	first := q.cursor + 1
	for _, p := range of {
		if id, _, ok := q.byPhase[p].Min(); ok {
			first = min(first, id)
		}
	}
	return first
}

func (q *Queue) add(it *Item) {
	q.items[it.ID] = it
	if q.ordered {
		q.byKey[it.key] = it
	}
	q.bytes += it.size()
	q.index(it)
}

func (q *Queue) remove(it *Item) {
	delete(q.items, it.ID)
	delete(q.byKey, it.key)
	q.bytes -= it.size()
	q.unindex(it)
	it.Phase = done
}

// size returns the number of bytes that the Item counts towards Limits.Bytes. A short error does not count, because
// every Item has room for one.
func (it *Item) size() int { return len(it.key) + max(0, len(it.Error)-errorShort) }

func (it *Item) isReadyAgain() bool { return it.Phase == Ready && it.Attempts+it.timeouts > 0 }

// isUntried reports whether an Item is Ready, and has never failed or been parked or delayed.
func (it *Item) isUntried() bool {
	return it.Phase == Ready && it.Attempts == 0 && it.putOffTo == 0 && it.Error == ""
}

func (it *Item) timed() bool { return it.Phase == InFlight || it.Phase == Delayed }

func (q *Queue) index(it *Item) {
	q.byPhase[it.Phase].Set(it.ID, it)
	q.behind[it.Phase] += it.behind
	if it.isReadyAgain() {
		q.readyAgain++
	}
	if it.isUntried() {
		q.untried.Insert(it.ID)
	}
	if q.ordered && it.Phase == Ready {
		q.line.join(it)
	}
	if it.timed() {
		q.timers.Set(it)
	}
}

func (q *Queue) unindex(it *Item) {
	q.byPhase[it.Phase].Delete(it.ID)
	q.behind[it.Phase] -= it.behind
	if it.isReadyAgain() {
		q.readyAgain--
	}
	if it.Phase == Ready {
		q.untried.Delete(it.ID)
	}
	if q.ordered && it.Phase == Ready {
		q.line.leave(it)
	}
	if it.released {
		i := slices.Index(q.released, it) // usually the first
		copy(q.released[1:], q.released[:i])
		q.released, it.released = q.released[1:], false
	}
	if it.timed() {
		q.timers.Delete(it)
	}
}

// move puts an Item into another phase. For InFlight and Delayed, the phase ends after the given duration.
func (q *Queue) move(it *Item, to Phase, wait time.Duration) {
	q.unindex(it)
	it.Phase, it.Since, it.Wait, it.due = to, q.Now.Wall, wait, q.Now.Clock+wait
	q.index(it)
	if to == InFlight {
		q.starting = append(q.starting, it)
	}
	q.touch(it)
	q.decided = true
}

// touch puts an Item into the next record.
func (q *Queue) touch(it *Item) {
	if !it.dirty {
		it.dirty, q.dirty = true, append(q.dirty, it)
	}
}
