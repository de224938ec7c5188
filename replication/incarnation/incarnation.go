// Package incarnation distinguishes a node from a copy of its data directory, and from an earlier state of that
// directory. Both have the node's identity, but lack promises and entries that the node has acknowledged.
//
// Every start of a data directory is an incarnation. The directory stores a list of its newest incarnations, which is
// its lineage. Its mark is a counter that rises with each sync. Other nodes remember the newest incarnation that they
// have seen, and its mark. They accept a node only if its lineage covers what they remember, that is, if it includes
// that incarnation up to that mark. In this example, an incarnation is written as its number and a letter for its
// nonce:
//
//	the node                 1a ── 2b ── 3c ──── 4d     a peer remembers 3c at mark 70
//	                                       ends at 90
//	copied while stopped     1a ── 2b ── 3x ── 4y ── 5z     3x is not 3c, however often it starts
//	copied while running     1a ── 2b ── 3c ─ 4w            its 3c ends before 70
//	                                       ends at 50
//
// Counting the starts would not be enough without the nonces, since a copy could reach any count by restarting.
//
// The package has no I/O, clock or randomness. The caller must make a lineage durable before any other node hears of
// it.
//
// To test it: go test ./replication/incarnation
package incarnation

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// Mark rises as a data directory syncs, and does not fall in a crash or a restart.
type Mark uint64

// Unknown stands for a mark that is not known, and so may have any value.
const Unknown Mark = math.MaxUint64

// Incarnation is one run of a data directory, up to a mark. The zero value stands for no incarnation.
type Incarnation struct {
	Number uint64 // counts the starts, from 1
	Nonce  uint64 // random, and not 0
	Mark   Mark
}

// Same reports whether both are the same run, at whatever mark.
func (i Incarnation) Same(o Incarnation) bool { return i.Number == o.Number && i.Nonce == o.Nonce }

// After reports whether i is a later run than o, or the same one at a later mark.
func (i Incarnation) After(o Incarnation) bool {
	return i.Number > o.Number || i.Same(o) && i.Mark > o.Mark
}

// Lineage lists the newest incarnations of a data directory, with consecutive numbers. The last one is running. Each
// earlier incarnation has the mark that the directory had when the following incarnation began.
type Lineage []Incarnation

// Longest is the maximum length of a lineage, which is sent in every handshake.
const Longest = 100

// Current returns the incarnation that is running, or the zero value if l is empty.
func (l Lineage) Current() Incarnation {
	if len(l) == 0 {
		return Incarnation{}
	}
	return l[len(l)-1]
}

// Next returns the lineage for a new start. The parameter found is the directory's mark at that start.
func (l Lineage) Next(found Mark, random uint64) Lineage {
	next := slices.Clone(l[max(0, len(l)+1-Longest):])
	if len(next) > 0 {
		next[len(next)-1].Mark = found
	}
	return append(next, Incarnation{Number: l.Current().Number + 1, Nonce: max(1, random)})
}

// Override is like Next, but the result covers whatever other nodes remember. It is for an operator who accepts the
// loss. The parameter seen is what one of those nodes remembers. Other nodes may remember later starts, so the number
// leaves a wide margin.
func (l Lineage) Override(seen Incarnation, random uint64) Lineage {
	const unseen = 1 << 20
	return Lineage{{Number: max(l.Current().Number, seen.Number) + unseen}}.Next(Unknown, random)
}

// ErrBehind is in the chain of the errors of Covers.
var ErrBehind = errors.New("its data directory is a copy, or was restored to an earlier state")

// Covers returns an error unless the directory's history includes the incarnation that another node has seen, up to
// that incarnation's mark. The parameter now is Unknown, or the directory's current mark, read after the other node's
// report was received. l must not be empty.
func (l Lineage) Covers(seen Incarnation, now Mark) error {
	if current := l.Current(); seen.Number > current.Number {
		return fmt.Errorf("%w: this is its start number %d, and the node has had %d", ErrBehind, current.Number, seen.Number)
	}
	// If the incarnation that was seen is too old to be listed, only the mark can be compared.
	i := slices.IndexFunc(l, func(own Incarnation) bool { return own.Number >= seen.Number })
	own := l[i]
	if i == len(l)-1 {
		own.Mark = now
	}
	switch {
	case own.Number == seen.Number && own.Nonce != seen.Nonce:
		return fmt.Errorf("%w: start number %d of the node was not made with it", ErrBehind, seen.Number)
	case own.Mark < seen.Mark:
		return fmt.Errorf("%w: it lacks what the node has synced after start number %d", ErrBehind, seen.Number)
	}
	return nil
}
