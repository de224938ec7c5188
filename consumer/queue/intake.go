package queue

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// lane describes the entries that wait behind an Item: the later entries of the same key, up to the cursor.
//
// Unless the Item is Seeking, the lane knows the first such entry, and the records store it too. Searching for that
// entry later would not do: after a trim, a search cannot tell whether the key's next entry was among the trimmed ones.
type lane struct {
	key     string
	next    []replication.EntryID // the first waiting entries, in order
	partial bool                  // more entries may be waiting than next lists
	// The field behind counts the waiting entries, without the cancelled ones. In a partial lane, the count is only an
	// estimate after a recovery, a trim, or a replay of records in the format of release 0.4.
	behind  int
	givenUp replication.EntryID // the key's entries up to this id are done without a delivery
	// searched is the id up to which searches have found no entry of the key. It is kept only in memory.
	searched replication.EntryID
	turn     turn
}

// hasSeveral reports whether the lane may hold more than the one next entry that a record stores.
func (l *lane) hasSeveral() bool { return len(l.next) > 1 || l.partial }

// Cursor returns the last entry that was admitted.
func (q *Queue) Cursor() replication.EntryID { return q.cursor }

// Unread counts the entries after the cursor and up to last, without the cancelled ones.
func (q *Queue) Unread(last replication.EntryID) int {
	return int(last-q.cursor) - (q.cancelled.upTo(last) - q.cancelled.upTo(q.cursor))
}

// Full reports whether the cursor has to wait until Items are done.
func (q *Queue) Full() bool { return len(q.items) >= q.limits.Items || q.bytes >= q.limits.Bytes }

// Jammed reports whether the queue is Full and more than half of its Items are delayed or parked.
func (q *Queue) Jammed() bool { return q.Full() && 2*(q.Count(Delayed)+q.Count(Parked)) > len(q.items) }

// Entry is what a queue needs to know of an entry of its stream.
type Entry struct {
	ID       replication.EntryID
	Key      []byte // nil unless the queue is ordered
	Due      int64  // by Time.Wall; 0 means at once
	Excluded bool   // by the filter
}

// Pass moves the cursor over the next entry. The queue must not be Full.
func (q *Queue) Pass(e Entry) {
	switch {
	case e.Excluded:
		q.cursor++
	case e.Due == 0:
		q.Admit(e.Key)
	case q.agenda.horizon.before(e.slot()):
		q.cursor++
		q.agenda.add(e.slot(), q.Now.Wall)
	default:
		q.cursor++
		// The entry sorts at or before the last released entry (the horizon), so the agenda cannot hold it. Normally
		// the entry is then due. But a clock that was ahead may have left the horizon in the future. In that case,
		// delay the entry until its due time.
		if it := q.open(e.ID, lane{}); it != nil && e.Due > q.Now.Wall {
			q.putOff(it, time.Duration(e.Due-q.Now.Wall)*time.Microsecond)
		}
	}
}

// Admit is like Pass, for an entry that is to be delivered at once.
func (q *Queue) Admit(key []byte) {
	q.cursor++
	head := q.byKey[string(key)]
	if head == nil {
		q.open(q.cursor, lane{key: string(key)})
		return
	}
	if !q.Cancelled(q.cursor) {
		q.setBehind(head, head.behind+1)
	}
	q.touch(head)
	if head.partial || len(head.next) >= q.limits.PerKey || len(head.next) > 0 && q.followers >= q.limits.Followers {
		head.partial = true
		return
	}
	head.next = append(head.next, q.cursor)
	q.followers++
}

func (q *Queue) setBehind(it *Item, n int) {
	q.behind[it.Phase] += n - it.behind
	it.behind = n
}

// recount corrects it.behind, as far as the entries in the Item's lane allow.
func (q *Queue) recount(it *Item) {
	known := 0
	for _, id := range it.next {
		if !q.Cancelled(id) {
			known++
		}
	}
	if it.partial {
		known = max(known, min(it.behind, int(q.cursor-it.ID)))
	}
	q.setBehind(it, known)
}

// open creates the Item for an entry whose turn has come. If the entry was given up, open normally returns nil. The
// exception is a lane that needs a Search: the Item then serves as a placeholder until the key's next entry is found.
func (q *Queue) open(id replication.EntryID, l lane) *Item {
	if q.cancelled.remove(id) {
		l.givenUp = max(l.givenUp, id)
	}
	if q.items[id] != nil { // possible only if a restored state came from another stream
		return nil
	}
	it := &Item{ID: id, Phase: Ready, lane: l}
	if l.partial && len(l.next) == 0 {
		it.Phase = Seeking
	} else if id <= l.givenUp {
		return nil
	}
	q.add(it)
	q.touch(it)
	return it
}

// standsIn reports whether an Item is only a placeholder: its entry was given up, and it waits for its Search.
func (it *Item) standsIn() bool { return it.Phase == Seeking && it.ID <= it.givenUp }

// finish replaces an Item that is done with the next entry of its key (W2).
func (q *Queue) finish(it *Item) {
	q.finished = true
	q.remove(it)
	q.touch(it)
	q.decided = true
	l := it.lane
	l.turn = q.line.next(l.turn, q.cursor)
	for len(l.next) > 0 {
		id := l.next[0]
		l.next = l.next[1:]
		q.followers--
		if !q.Cancelled(id) {
			l.behind = max(0, l.behind-1)
		}
		if q.open(id, l) != nil {
			return
		}
	}
}

// Search asks for the first entries of a key among From..To, at most Limit.
type Search struct {
	Key      string
	From, To replication.EntryID
	Limit    int
}

// searchLimit is the most entries that a Search asks for. Each costs a read, and workers wait meanwhile.
const searchLimit = 64

// NextSearch returns the Search that a Seeking Item needs. Pass the result to Found before any other change to the
// queue. The Items take turns in the order of their ids, so that a long search does not hold up the others.
func (q *Queue) NextSearch() (s Search, ok bool) {
	_, it, ok := q.byPhase[Seeking].Min()
	if !ok {
		return s, false
	}
	q.byPhase[Seeking].Ascend(q.sought+1, func(_ replication.EntryID, next *Item) bool {
		it = next
		return false
	})
	room := min(searchLimit, q.limits.PerKey, q.limits.Followers-q.followers)
	return Search{Key: it.key, From: max(it.ID, it.givenUp, it.searched) + 1, To: q.cursor, Limit: max(1, room)}, true
}

// Found takes the result of a Search. If the search was cut short, s.To is the last entry that it has passed.
func (q *Queue) Found(s Search, ids []replication.EntryID) {
	it, cutShort := q.byKey[s.Key], s.To < q.cursor
	q.sought = it.ID
	if cutShort && len(ids) == 0 {
		it.searched = s.To
		return
	}
	it.next, it.partial = ids, cutShort || len(ids) == s.Limit
	q.followers += len(ids)
	q.recount(it)
	if it.standsIn() {
		q.finish(it)
	} else {
		q.move(it, Ready, 0)
	}
}
