package memory

import (
	"math"

	"github.com/walle-log/walle/query/datum"
)

// Room decides whether a session may hold short-lived values, such as the constants of a statement, the parameters of
// a Bind, a row, or the result of a function. Small values are never refused, so an ordinary statement does not fail
// because others have filled the heap. The zero Room allows everything.
type Room struct {
	Node    *Limit
	Account *Account // nil: no role's limits apply
}

// Reserve sets memory aside for a value that is about to be built. It reserves at most datum.MaxText, which a node has
// room for unless it is nearly full.
func (r Room) Reserve(bytes int64) error { return r.Node.Reserve(min(bytes, datum.MaxText)) }

// Release ends a reservation.
func (r Room) Release(bytes int64) { r.Node.Release(min(bytes, datum.MaxText)) }

// Check returns an error if the session must not hold values of the given total size, which are already on the heap.
// Above datum.MaxText, the node also needs room for a copy, because a value usually ends up copied into a text, an
// entry or a row of a sort.
func (r Room) Check(bytes int64) error {
	switch {
	case bytes <= allowance:
		return nil
	case r.Account != nil && bytes <= min(datum.MaxText, r.Account.Borrowed(Message)+r.Account.Borrowed(Read)):
		// A loan already covers the values.
		return nil
	case bytes <= datum.MaxText:
		return r.Node.Reserve(0)
	}
	if r.Account != nil {
		var charge Charge
		defer charge.Release()
		if err := charge.Count(r.Account, bytes); err != nil {
			return err
		}
		r.Account.role.makeRoom(bytes)
		if role := r.Account.role; role.needsReserve(bytes) {
			return role.refusal()
		}
	}
	if !r.Node.Fits(bytes) {
		return r.Node.refusal()
	}
	return nil
}

// Tally adds up values that are in memory together.
type Tally struct {
	Room  Room
	bytes int64
}

// Add counts one more value. It fails if there is no room for all of them.
func (t *Tally) Add(v datum.Value) error {
	most := int64(math.MaxInt64)
	if t.Room.Node != nil {
		most = max(t.Room.Node.Bytes, datum.MaxText)
	}
	if text, ok := v.JSONText(); ok { // count only the text, since most documents are never parsed into a tree
		v = datum.String(text)
	}
	before := t.bytes
	t.bytes += v.SizeUpTo(most)
	if before/budgetStep == t.bytes/budgetStep {
		return nil
	}
	return t.Room.Check(t.bytes)
}
