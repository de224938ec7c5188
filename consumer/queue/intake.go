package queue

import "github.com/walle-log/walle/replication"

// lane is what an Item knows of the later entries of its key, up to the cursor. Unless it is Seeking, it knows the
// first of them, and so do the records: after a trim, no search could tell whether that one was among the trimmed.
type lane struct {
	key     string
	next    []replication.EntryID // the first of them
	partial bool                  // there may be more than those
}

// hasSeveral reports whether there may be entries that a record does not name.
func (l *lane) hasSeveral() bool { return len(l.next) > 1 || l.partial }

// Cursor returns the last entry that was admitted.
func (q *Queue) Cursor() replication.EntryID { return q.cursor }

// Full reports whether the cursor has to wait until Items are done.
func (q *Queue) Full() bool { return len(q.items) >= q.limits.Items || q.bytes >= q.limits.Bytes }

// Admit moves the cursor over the next entry. key is nil unless the queue is ordered. The queue must not be Full.
func (q *Queue) Admit(key []byte) {
	q.cursor++
	head := q.byKey[string(key)]
	if head == nil {
		q.open(q.cursor, lane{key: string(key)})
		return
	}
	if !head.hasSeveral() {
		q.touch(head)
	}
	if head.partial || len(head.next) >= q.limits.PerKey || len(head.next) > 0 && q.followers >= q.limits.Followers {
		head.partial = true
		return
	}
	head.next = append(head.next, q.cursor)
	q.followers++
}

func (q *Queue) open(id replication.EntryID, l lane) {
	it := &Item{ID: id, Phase: Ready, lane: l}
	if l.partial && len(l.next) == 0 {
		it.Phase = Seeking
	}
	q.add(it)
	q.touch(it)
}

// finish replaces an Item that is done with the next entry of its key (W2).
func (q *Queue) finish(it *Item) {
	q.finished = true
	q.remove(it)
	q.touch(it)
	q.decided = true
	if len(it.next) > 0 {
		q.followers--
		q.open(it.next[0], lane{key: it.key, next: it.next[1:], partial: it.partial})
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

// NextSearch returns what the first Item that is Seeking needs. Pass the result to Found before any other change.
func (q *Queue) NextSearch() (s Search, ok bool) {
	id, it, ok := q.byPhase[Seeking].Min()
	if !ok {
		return s, false
	}
	room := min(searchLimit, q.limits.PerKey, q.limits.Followers-q.followers)
	return Search{Key: it.key, From: id + 1, To: q.cursor, Limit: max(1, room)}, true
}

// Found takes the result of a Search.
func (q *Queue) Found(s Search, ids []replication.EntryID) {
	it := q.byKey[s.Key]
	it.next, it.partial = ids, len(ids) == s.Limit
	q.followers += len(ids)
	q.move(it, Ready, 0)
}
