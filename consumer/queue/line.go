package queue

import (
	"cmp"
	"iter"

	"github.com/tidwall/btree"

	"github.com/walle-log/walle/replication"
)

// line holds the Ready Items of an ordered queue in the order of their delivery.
//
// Items are normally delivered by id. With that rule alone, a quiet key would wait for the whole backlog of a few busy
// keys. So a key that has finished turnLength entries in a row yields: it moves behind all keys that the cursor has
// passed. Turns are kept only in memory, and none of the rules W1 to W9 depends on them.
type line struct {
	items   sorted[*Item]
	yielded int    // the number of Items that stand further back than their ids would put them
	turns   uint64 // the number of turns that have ended
}

const turnLength = 16

// turn is the place of a key in the line.
type turn struct {
	served int                 // entries finished since the key last yielded
	at     replication.EntryID // the key's entries are ordered as if their ids were at least this high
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

// Supply returns a lower bound for the number of Ready Items, not counting retries and keys that have yielded. The
// cursor should advance while workers ask for more than the supply, so that it finds the quiet keys.
func (q *Queue) Supply() int { return q.Count(Ready) - q.line.yielded - q.readyAgain }

// readyInTurn yields the Ready Items in the order of their delivery. The queue must not change meanwhile.
//
// In an unordered queue, Items are delivered by id. However, scheduled entries that have become due swap places among
// themselves, so that they come in the order of their due times. Otherwise an entry with a high id and an early due
// time would be overtaken by every entry that is released after it.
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
