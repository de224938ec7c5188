package queue

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

// A record has the new state of the Items that have changed, so its fold repeats no decision, and depends on no option.
// A snapshot is a record with all Items. Numbers are uvarints, and texts follow their length.
//
//	record   | cursor | clock | item … |
//	item     | cursor - id | phase |                                    if it is done
//	         | cursor - id | phase | flags | key | next | attempts |    if it has had no attempt
//	         | … | token | node | since | wait | due | worker | error |
//
// next is the distance to the next entry of its key, or 0.
const (
	flagSeveral = 1 << iota
	flagTimedOut
)

// Decided reports whether there are changes that have to be committed before anybody hears of them (W3).
func (q *Queue) Decided() bool { return q.decided }

// Finished reports whether an entry was acknowledged or given up since the last record.
func (q *Queue) Finished() bool { return q.finished }

// Record returns the changes since the last record, or a snapshot.
func (q *Queue) Record(snapshot bool) []byte {
	b := codec.AppendUvarints(make([]byte, 0, 32+48*len(q.dirty)), uint64(q.cursor), uint64(q.Now.Clock))
	items := slices.Values(q.dirty) // an Item that is done precedes the next one of its key
	if snapshot {
		items = q.all()
	}
	for it := range items {
		b = it.appendTo(codec.AppendUvarints(b, uint64(q.cursor-it.ID)))
	}
	for _, it := range q.dirty {
		it.dirty = false
	}
	clear(q.dirty)
	q.dirty, q.decided, q.finished = q.dirty[:0], false, false
	return b
}

func (it *Item) appendTo(b []byte) []byte {
	b = append(b, byte(it.Phase))
	if it.Phase == done {
		return b
	}
	var flags byte
	if it.hasSeveral() {
		flags |= flagSeveral
	}
	if it.timedOut {
		flags |= flagTimedOut
	}
	var next replication.EntryID
	if len(it.next) > 0 {
		next = it.next[0] - it.ID
	}
	b = codec.AppendUvarints(codec.AppendString(append(b, flags), it.key), uint64(next), uint64(it.Attempts))
	if it.Attempts == 0 {
		return b
	}
	b = codec.AppendUvarints(b, it.Worker.Token, uint64(it.Worker.Node), uint64(it.Since), uint64(it.Wait), uint64(it.due))
	return codec.AppendString(codec.AppendString(b, it.Worker.Name), it.Error)
}

func (it *Item) decode(d *codec.Decoder) {
	it.Phase = Phase(d.Byte())
	if it.Phase == done {
		return
	}
	flags := d.Byte()
	it.partial, it.timedOut = flags&flagSeveral != 0, flags&flagTimedOut != 0
	it.key = string(d.Bytes())
	if next := replication.EntryID(d.Uvarint()); next > 0 {
		it.next = []replication.EntryID{it.ID + next}
	}
	it.Attempts = int(d.Uvarint())
	if it.Attempts == 0 {
		return
	}
	it.Worker.Token, it.Worker.Node = d.Uvarint(), replication.NodeID(d.Uvarint())
	it.Since, it.Wait, it.due = int64(d.Uvarint()), time.Duration(d.Uvarint()), time.Duration(d.Uvarint())
	it.Worker.Name, it.Error = string(d.Bytes()), string(d.Bytes())
}

// Fold applies a record to a queue that has decided nothing yet. The first one must be a snapshot.
func (q *Queue) Fold(record []byte) error {
	d := codec.NewDecoder(record)
	q.cursor, q.Now.Clock = replication.EntryID(d.Uvarint()), time.Duration(d.Uvarint())
	for d.More() {
		it := &Item{ID: q.cursor - replication.EntryID(d.Uvarint())}
		it.decode(&d)
		if old := q.items[it.ID]; old != nil {
			q.remove(old)
		}
		if it.Phase == done {
			continue
		}
		if it.Phase >= phases || q.byKey[it.key] != nil {
			return fmt.Errorf("entry %d has the unknown phase %d, or is the second item of its key", it.ID, it.Phase)
		}
		q.add(it)
	}
	return d.Err()
}

// Resume ends a fold. It forgets the entries after surviving, whose ids a recovery of the stream may have given to
// others. The next record must be a snapshot.
func (q *Queue) Resume(surviving replication.EntryID) {
	q.cursor = min(q.cursor, surviving)
	for _, it := range slices.Collect(q.all()) {
		switch {
		case it.ID > q.cursor:
			q.remove(it)
		case len(it.next) > 0 && it.next[0] > q.cursor:
			it.lane = lane{key: it.key}
		default:
			q.followers += len(it.next)
		}
	}
	q.starting = slices.Collect(q.Items(InFlight))
	q.StartTimeouts()
}
