package queue

import (
	"cmp"
	"iter"

	"github.com/tidwall/btree"

	"github.com/walle-log/walle/replication"
)

// line has the Ready Items of an ordered queue in the order of their delivery. That is the order of their ids, but then
// a quiet key would wait for the whole backlog of a few busy ones. So a key that has finished turnLength entries in a
// row yields to all keys that the cursor has passed. No record has the turns, and no rule depends on them.
type line struct {
	items   sorted[*Item]
	yielded int    // how many of them stand further back than their ids
	turns   uint64 // how many have ended
}

const turnLength = 16

// turn is the place of a key in the line.
type turn struct {
	served int                 // entries since it last yielded
	at     replication.EntryID // its entries stand no further ahead than this one
	number uint64              // orders the keys that have yielded at the same entry
}

func newLine() line {
	ahead := func(a, b *Item) bool {
		if x, y := max(a.ID, a.turn.at), max(b.ID, b.turn.at); x != y {
			return x < y
		}
		return cmp.Or(cmp.Compare(a.turn.number, b.turn.number), cmp.Compare(a.ID, b.ID)) < 0
	}
	return line{items: btree.NewBTreeGOptions(ahead, btree.Options{NoLocks: true})}
}

func (l *line) join(it *Item) {
	l.items.Set(it)
	if it.turn.at > it.ID {
		l.yielded++
	}
}

func (l *line) leave(it *Item) {
	l.items.Delete(it)
	if it.turn.at > it.ID {
		l.yielded--
	}
}

// next returns the place of a key after one of its entries is done.
func (l *line) next(t turn, cursor replication.EntryID) turn {
	t.served++
	if t.served < turnLength {
		return t
	}
	l.turns++
	return turn{at: cursor + 1, number: l.turns}
}

// Supply returns how many Items are Ready at least, without retries and those of keys that have yielded. The cursor
// should go on while that is less than workers ask for, so that it finds the quiet keys.
func (q *Queue) Supply() int { return q.Count(Ready) - q.line.yielded - q.readyAgain }

// readyInTurn yields the Ready Items in the order of their delivery. The queue must not change meanwhile.
//
// Without keys, that is the order of their ids, except that scheduled entries share their places by due time. Otherwise
// a late entry that is due early would be overtaken by each one that is released after it.
func (q *Queue) readyInTurn() iter.Seq[*Item] {
	if q.ordered {
		return q.line.items.Scan
	}
	return func(yield func(*Item) bool) {
		released := q.released
		for it := range q.Items(Ready) {
			if it.released {
				it, released = released[0], released[1:]
			}
			if !yield(it) {
				return
			}
		}
	}
}
