package queue

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

// A record stores the new state of everything that changed. Replaying it therefore repeats no decision and depends on
// no option. A snapshot is a record with the whole state. Numbers are uvarints, and texts and lists follow their
// length. Only an extended record has the parts in brackets. All records are extended, except those that release 0.4
// wrote.
//
//	record   | cursor | clock | [horizon | stretches | cancelled | no longer cancelled] | item … |
//	stretch  | name | first - name | last - name | waiting | least |    it is gone if none waits
//	item     | cursor - id | phase |                                    if it is done
//	         | cursor - id | phase | flags | key | next | attempts |    if it has had no attempt, and no flagHandled
//	         | … | token | node | since | wait | due | worker | error | [session | failed at | timeouts] |
//
// next is the distance to the next entry of its key, or 0. With flagLane, | behind | given up | follow the attempts.
// With flagPutOff, | put off to | comes next. A list of entries has the distance of each from the one before.
const (
	flagSeveral = 1 << iota
	flagTimedOut
	// The following flags occur only in extended records.
	flagAlone
	flagHandled
	flagLane
	flagPutOff
	flagCancelled
)

// Decided reports whether there are changes that have to be committed before any worker is told of them (W3).
func (q *Queue) Decided() bool { return q.decided }

// Finished reports whether an entry was acknowledged or given up since the last record.
func (q *Queue) Finished() bool { return q.finished }

// Record returns the changes since the last record, or a snapshot.
func (q *Queue) Record(snapshot bool) []byte {
	b := codec.AppendUvarints(make([]byte, 0, 48+56*len(q.dirty)), uint64(q.cursor), uint64(q.Now.Clock))
	b = q.cancelled.record(q.agenda.record(b, snapshot), snapshot)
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

func (a *agenda) record(b []byte, snapshot bool) []byte {
	list := a.dirty
	if snapshot {
		list = a.stretches.Values()
	}
	b = codec.AppendUvarints(b, uint64(a.horizon.due), uint64(a.horizon.id), uint64(len(list)))
	for _, s := range list {
		b = codec.AppendUvarints(b, uint64(s.name), uint64(s.first-s.name), uint64(s.last-s.name), uint64(s.waiting),
			uint64(s.least.due), uint64(s.least.id))
	}
	for _, s := range a.dirty {
		s.dirty = false
	}
	a.dirty = nil
	return b
}

func (c *cancellations) record(b []byte, snapshot bool) []byte {
	changed := c.dirty
	c.dirty = nil
	if snapshot {
		return appendIDs(appendIDs(b, c.ids.Keys()), nil)
	}
	slices.Sort(changed)
	var added, removed []replication.EntryID
	for _, id := range changed {
		if c.ids.Contains(id) {
			added = append(added, id)
		} else {
			removed = append(removed, id)
		}
	}
	return appendIDs(appendIDs(b, added), removed)
}

func appendIDs(b []byte, ascending []replication.EntryID) []byte {
	b = codec.AppendUvarints(b, uint64(len(ascending)))
	var previous replication.EntryID
	for _, id := range ascending {
		b, previous = codec.AppendUvarints(b, uint64(id-previous)), id
	}
	return b
}

func (it *Item) flags() (flags byte) {
	if it.hasSeveral() {
		flags |= flagSeveral
	}
	if it.timedOut {
		flags |= flagTimedOut
	}
	if it.alone {
		flags |= flagAlone
	}
	if it.Worker.Token != 0 || it.Phase == Delayed || it.Phase == Parked {
		flags |= flagHandled
	}
	if it.behind > 0 || it.givenUp >= it.ID {
		flags |= flagLane
	}
	if it.putOffTo != 0 {
		flags |= flagPutOff
	}
	if it.Cancelled {
		flags |= flagCancelled
	}
	return flags
}

func (it *Item) appendTo(b []byte) []byte {
	b = append(b, byte(it.Phase))
	if it.Phase == done {
		return b
	}
	var next replication.EntryID
	if len(it.next) > 0 {
		next = it.next[0] - it.ID
	}
	flags := it.flags()
	b = codec.AppendUvarints(codec.AppendString(append(b, flags), it.key), uint64(next), uint64(it.Attempts))
	if flags&flagLane != 0 {
		b = codec.AppendUvarints(b, uint64(it.behind), uint64(it.givenUp))
	}
	if flags&flagPutOff != 0 {
		b = codec.AppendUvarints(b, uint64(it.putOffTo))
	}
	if it.Attempts == 0 && flags&flagHandled == 0 {
		return b
	}
	b = codec.AppendUvarints(b, it.Worker.Token, uint64(it.Worker.Node), uint64(it.Since), uint64(it.Wait), uint64(it.due))
	b = codec.AppendString(codec.AppendString(b, it.Worker.Name), it.Error)
	return codec.AppendUvarints(b, uint64(it.Worker.Session), uint64(it.failedAt), uint64(it.timeouts))
}

// record is a record that has been decoded.
type record struct {
	cursor             replication.EntryID
	clock              time.Duration
	horizon            slot
	stretches          []stretch
	cancelled, dropped []replication.EntryID
	items              []*Item
}

func decodeRecord(data []byte, extended bool) (r record, err error) {
	d := codec.NewDecoder(data)
	r.cursor, r.clock = readID(&d), time.Duration(d.Uvarint())
	if extended {
		r.horizon = readSlot(&d)
		for range readCount(&d) {
			name := readID(&d)
			r.stretches = append(r.stretches, stretch{name: name, first: name + readID(&d), last: name + readID(&d),
				waiting: int(d.Uvarint()), least: readSlot(&d)})
		}
		r.cancelled, r.dropped = readIDs(&d), readIDs(&d)
	}
	for d.More() {
		it := &Item{ID: r.cursor - readID(&d), failedAt: r.clock}
		it.decode(&d, extended)
		r.items = append(r.items, it)
		if len(r.items) > listMax {
			d.Fail(errLongList)
		}
	}
	return r, d.Err()
}

// QuotesBelow reports whether a record has the key or the error of an entry whose id is less than the parameter first.
func QuotesBelow(data []byte, extended bool, first replication.EntryID) (bool, error) {
	r, err := decodeRecord(data, extended)
	return slices.ContainsFunc(r.items, func(it *Item) bool { return it.ID < first && (it.key != "" || it.Error != "") }), err
}

// listMax bounds the memory that a malformed record can take. It is far above what the default Limits allow.
const listMax = 1 << 20

var errLongList = errors.New("a list of the record is too long")

func readCount(d *codec.Decoder) int {
	n := d.Count(1)
	if n > listMax {
		d.Fail(errLongList)
		return 0
	}
	return n
}

func readID(d *codec.Decoder) replication.EntryID { return replication.EntryID(d.Uvarint()) }
func readSlot(d *codec.Decoder) slot              { return slot{int64(d.Uvarint()), readID(d)} }

func readIDs(d *codec.Decoder) (ids []replication.EntryID) {
	var id replication.EntryID
	for range readCount(d) {
		id += readID(d)
		ids = append(ids, id)
	}
	return ids
}

func (it *Item) decode(d *codec.Decoder, extended bool) {
	it.Phase = Phase(d.Byte())
	if it.Phase == done {
		return
	}
	flags := d.Byte()
	it.partial, it.timedOut, it.alone = flags&flagSeveral != 0, flags&flagTimedOut != 0, flags&flagAlone != 0
	it.Cancelled = flags&flagCancelled != 0 && it.Phase == InFlight
	it.key = string(d.Bytes())
	if next := readID(d); next > 0 {
		it.next = []replication.EntryID{it.ID + next}
	}
	it.Attempts = int(d.Uvarint())
	if flags&flagLane != 0 {
		it.behind, it.givenUp = int(d.Uvarint()), readID(d)
	} else if !extended && it.partial && len(it.next) > 0 {
		it.behind = 2 // the record only says "several"; the key's next Search tells more
	}
	if flags&flagPutOff != 0 {
		it.putOffTo = int64(d.Uvarint())
	}
	if it.Attempts == 0 && flags&flagHandled == 0 {
		return
	}
	it.Worker.Token, it.Worker.Node = d.Uvarint(), replication.NodeID(d.Uvarint())
	it.Since, it.Wait, it.due = int64(d.Uvarint()), time.Duration(d.Uvarint()), time.Duration(d.Uvarint())
	it.Worker.Name, it.Error = string(d.Bytes()), string(d.Bytes())
	if extended {
		it.Worker.Session, it.failedAt, it.timeouts = uint32(d.Uvarint()), time.Duration(d.Uvarint()), int(d.Uvarint())
	} else if it.timedOut { // release 0.4 keeps the flag through the next delivery
		it.timeouts, it.timedOut = 1, it.Phase != InFlight
	}
}

// Fold applies a record to a queue that has decided nothing yet. The first record must be a snapshot.
func (q *Queue) Fold(data []byte, extended bool) error {
	r, err := decodeRecord(data, extended)
	if err != nil {
		return err
	}
	q.cursor, q.Now.Clock, q.agenda.horizon = r.cursor, r.clock, r.horizon
	for _, s := range r.stretches {
		if s.waiting != 0 && (q.ordered || s.waiting < 0 || s.first == 0 || s.last > q.cursor) {
			return fmt.Errorf("entries %d to %d cannot be scheduled", s.first, s.last)
		}
		q.agenda.set(s)
	}
	for _, id := range r.cancelled {
		q.cancelled.ids.Insert(id)
	}
	for _, id := range r.dropped {
		q.cancelled.ids.Delete(id)
	}
	for _, it := range r.items {
		if err := q.set(it); err != nil {
			return err
		}
	}
	return nil
}

func (a *agenda) set(to stretch) {
	s, ok := a.stretches.Get(to.name)
	if !ok {
		s = &stretch{name: to.name}
	}
	a.edit(s, func() { s.first, s.last, s.waiting, s.least = to.first, to.last, to.waiting, to.least })
}

func (q *Queue) set(it *Item) error {
	if old := q.items[it.ID]; old != nil {
		q.remove(old)
	}
	hasLane := it.Phase == Seeking || it.partial || len(it.next) > 0
	switch {
	case it.Phase == done:
	case it.Phase >= phases || q.byKey[it.key] != nil:
		return fmt.Errorf("entry %d has the unknown phase %d, or is the second item of its key", it.ID, it.Phase)
	case it.ID == 0 || it.ID > q.cursor || hasLane && !q.ordered:
		return fmt.Errorf("entry %d does not fit the queue", it.ID)
	default:
		q.add(it)
	}
	return nil
}
