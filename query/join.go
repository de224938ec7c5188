package query

import (
	"cmp"
	"context"
	"math"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/tempfile"
)

// This file executes joins. If both sides arrive in the order of their entry_ids, they are merged (join_merge.go). Any
// other join is a hash join: it holds one side in memory (the kept side), and streams the other side (the passing
// side) past it.
//
// The join has no statistics, so it chooses the kept side by reading ahead on both. It keeps the right side if that is
// short, and otherwise the side that ends first.
//
// If neither side fits into work_mem, both are partitioned into files by the hash of their keys. Matching rows land in
// files of the same number, and each pair of files is joined separately. A pair that cannot be partitioned further is
// joined in pieces: work_mem holds one piece of the right side, and the left side is read again for each piece.

// joinAhead is how many bytes a join reads of one side before it turns to the other. A right side below this size is
// always the kept side, so the result then has the order of the left side.
const joinAhead = 1 << 20

// joinParts is how many files a side is divided into.
const joinParts = 1 << joinPartBits
const joinPartBits = 4

// joinSide is one side of a join while it is read.
type joinSide struct {
	rowLayout
	at      int       // the position of its first column in a joined row
	other   *joinSide // the other side of the join; nil for rows in files
	begun   bool      // the join has begun
	guards  []*link   // the links that must narrow the side first, or thin it after a trial read
	rewound bool      // a trial read was undone: see try
	resumed bool      // thinning has made room to read further ahead
	keys    []expr    // the join keys, over the side's own rows
	all     bool      // rows without a match are returned, too
	follows bool      // it reads a tail
	rows    [][]Value // the buffered rows, packed
	whole   []Value   // scratch space for one unpacked row
	size    int64     // the bytes that the buffered rows would take unpacked
	full    bool      // no more rows fit into memory
	batch   [][]Value // rows that were fetched from the input rest, but not returned yet
	batches bool      // the input rest has just returned a row, and may have a batch
	passed  int       // how many of the buffered rows have been returned
	rest    Rows      // the input after the buffered rows; nil once it has ended
	kept    memory.Budget
	sieves  []*sieve
	filled  []*sieve // the sieves that have been filled
	arena   rowArena
	shelf   tempfile.Shelf // holds the rows after an idle statement has spilled
	fresh   *refresher     // supplies the rows instead of rest, if the other side reads a tail; or nil
}

// joinPair is a pair of sides that remain to be joined.
type joinPair struct {
	left, right *joinSide
	depth       int  // how often the sides have been partitioned
	whole       bool // partitioning the pair again would not make it smaller
}

// joinRows is the iterator of a join. It finds the matches of one passing row after the other, and then, in an outer
// join, returns the kept rows without a match. The comment at the top of this file explains the algorithm.
type joinRows struct {
	base
	node *joinNode
	cond expr
	f    frame
	out  []Value // a joined row
	key  []byte
	todo []joinPair // the remaining pairs, as a stack

	sides []*joinSide // the left and the right one; nil once the join has begun
	links []*link

	merge   *joinMerge // for sides in the order of their entry_ids, or nil
	kept    *joinSide  // the side that is in memory
	passing *joinSide
	table   *rowIndex // the hash table of the kept rows; nil without keys
	matched []bool    // which kept rows have matched, if the join preserves that side
	looked  int       // how far nextUnmatched has searched the slice matched

	candidates keptCandidates // replaces table in a join without keys
	sharesKept bool           // the kept side outlives the join: see join_steady.go

	inRow bool  // a passing row is being matched
	match int32 // the next kept row that may match the passing row, or -1
	hit   bool  // the passing row has had a match
	again *joinAgain
}

func (n *joinNode) open(r *run, outer *frame) (Rows, error) {
	if n.gate != noGate {
		return n.openGated(r, outer)
	}
	if rows, ok, err := n.maybeOpenStep(r, outer); ok {
		return rows, err
	}
	openLeft, openRight := n.left.open, n.right.open
	switch {
	case n.rightFollows && !n.leftFollows && n.lateral: // the left side says where the tails begin
		openLeft = atSnapshot(n.left)
	case n.rightFollows && !n.leftFollows:
		openLeft = openLater
	case n.leftFollows && !n.rightFollows:
		openRight = openLater
	}
	left, err := openLeft(r, outer)
	if err != nil {
		return nil, err
	}
	if n.tails.endless {
		return n.interleavedLateral(left, r, outer)
	}
	if n.lateral {
		return n.lateralRows(left, r, outer), nil
	}
	right, err := openRight(r, outer)
	if err != nil {
		left.Close()
		return nil, err
	}
	return n.joined(left, right, r, outer)
}

// openLater returns no rows. It stands in for the side that is joined with a tail, which keepFresh opens later.
func openLater(*run, *frame) (Rows, error) { return relation.RowsOf(), nil }

func (n *joinNode) newRows(r *run, outer *frame) *joinRows {
	return &joinRows{node: n, cond: conjunction(n.rest), f: frame{outer: outer, run: r}, out: make([]Value, n.leftWidth+n.rightWidth)}
}

// newPair returns the sides of the join, without their rows.
func (n *joinNode) newPair(r *run) joinPair {
	pair := joinPair{
		left: &joinSide{rowLayout: n.leftColumns.layout(n.leftWidth), all: n.preserves(leftSide),
			follows: n.leftFollows, kept: r.rowBudget("join", &n.left)},
		right: &joinSide{at: n.leftWidth, rowLayout: n.rightColumns.layout(n.rightWidth), all: n.preserves(rightSide),
			follows: n.rightFollows, kept: r.rowBudget("join", &n.right)},
	}
	for _, k := range n.keys {
		pair.left.keys, pair.right.keys = append(pair.left.keys, k.left), append(pair.right.keys, k.right)
	}
	pair.left.other, pair.right.other = pair.right, pair.left
	return pair
}

func (n *joinNode) joined(left, right Rows, r *run, outer *frame) (Rows, error) {
	it, pair := n.newRows(r, outer), n.newPair(r)
	pair.left.rest, pair.right.rest = left, right
	it.todo, it.sides = []joinPair{pair}, []*joinSide{pair.left, pair.right}
	if !pair.left.follows && !pair.right.follows {
		it.merge = newMerge(n, left, right)
	}
	var err error
	switch {
	case n.leftFollows && !n.rightFollows:
		err = it.keepFresh(pair.right, n.right)
	case n.rightFollows && !n.leftFollows:
		err = it.keepFresh(pair.left, n.left)
	}
	if err != nil {
		return nil, cmp.Or(err, it.Close())
	}
	// Do not connect the links if a side is refreshed for a tail. The rows that this side has now must not narrow the
	// tail, since more rows will be added later.
	if n.narrows && pair.left.fresh == nil && pair.right.fresh == nil {
		it.connect()
	}
	return it, nil
}

// begin reads ahead on both sides, and chooses the side to keep in memory.
func (it *joinRows) begin(p joinPair) error {
	it.seek()
	it.sides, p.left.begun, p.right.begun = nil, true, true
	if it.merge != nil {
		it.mergeWith(p)
		return nil
	}
	for most, more := int64(joinAhead), true; more; most += most / 2 {
		more = false
		for _, sides := range [][2]*joinSide{{p.right, p.left}, {p.left, p.right}} {
			if sides[0].follows && !sides[1].follows {
				continue
			}
			ended, err := sides[0].read(it.f.run, most)
			if err != nil {
				return err
			}
			if ended {
				sides[0].offerToSpill(it.f.run, joinRowSize)
				sides[1].offerToSpill(it.f.run, 0)
				it.fillSieves(sides[0], sides[1])
				return it.keep(sides[0], sides[1])
			}
			more = more || !sides[0].full
		}
	}
	switch {
	case it.f.run.env.Temp == nil || p.left.follows || p.right.follows:
		return p.right.kept.Refusal()
	case len(it.node.keys) == 0 || p.whole:
		return it.pieces(p)
	}
	return it.divide(p)
}

// read buffers rows until their size reaches the limit in the parameter most, or memory is full. It reports whether
// the side has ended.
func (s *joinSide) read(r *run, most int64) (ended bool, err error) {
	var packed []Value
	for s.rest != nil && s.size < most && !s.full {
		if err := r.Tick(); err != nil {
			return false, err
		}
		row, more := s.fetch(r.Ctx)
		if !more {
			err = cmp.Or(s.rest.Err(), s.rest.Close())
			s.rest = nil
			return true, err
		}
		packed = s.pack(packed[:0], row)
		s.add(packed)
	}
	return s.rest == nil, nil
}

func (s *joinSide) add(packed []Value) {
	s.rows = appendDoubling(s.rows, s.arena.clone(packed))
	size := datum.RowSize(packed) + joinRowSize
	s.size, s.full = s.size+size+int64(s.width-len(packed))*datum.Null.Size(), !s.kept.Fits(size)
}

// fetch takes the next row from the input s.rest.
func (s *joinSide) fetch(ctx context.Context) (row []Value, more bool) {
	if len(s.batch) == 0 && s.batches {
		s.batch = relation.BatchOf(ctx, s.rest, math.MaxInt)
	}
	if len(s.batch) > 0 {
		row, s.batch = s.batch[0], s.batch[1:]
		return row, true
	}
	if s.batches = s.rest.Next(ctx); !s.batches {
		s.batch = nil // even an empty slice would keep the scan's pages in memory
		return nil, false
	}
	return s.rest.Row(), true
}

// unpacked returns buffered row i in its unpacked form. The result is valid until the next call.
func (s *joinSide) unpacked(i int) []Value {
	if s.whole == nil {
		s.whole = make([]Value, s.width)
	}
	return s.unpack(s.whole, s.shelf.Row(s.rows, i))
}

// joinRowSize is the memory that the hash table needs for each row, in addition to the row itself.
const joinRowSize = 64

// keep makes the given side the in-memory side of the join, and builds its hash table.
func (it *joinRows) keep(kept, passing *joinSide) error {
	it.kept, it.passing, it.inRow = kept, passing, false
	passing.passed = 0
	it.matched, it.looked, it.table, it.candidates = nil, 0, nil, keptCandidates{}
	if kept.all {
		it.matched = make([]bool, len(kept.rows))
	}
	return it.indexKept()
}

// indexKept adds the kept rows to the hash table, unless the table already has them.
func (it *joinRows) indexKept() error {
	kept := it.kept
	if len(kept.keys) == 0 {
		return nil
	}
	if it.table == nil {
		it.table = new(rowIndex)
		it.table.reserve(len(kept.rows))
	}
	for i := len(it.table.next); i < len(kept.rows); i++ {
		ok, err := it.keyOf(kept, kept.unpacked(i))
		if err := cmp.Or(err, it.f.run.Tick()); err != nil {
			return err
		}
		if ok {
			it.table.add(it.key)
		} else {
			it.table.addWithoutKey()
		}
	}
	return nil
}

// keyOf computes the hash key of a side's row. ok is false if a part of the key is null, because such a key equals no
// other key.
func (it *joinRows) keyOf(s *joinSide, row []Value) (ok bool, err error) {
	it.f.row = row
	it.key, ok, err = keyOver(it.node.keys, s.at > 0, &it.f, it.key[:0])
	return ok, err
}

func (it *joinRows) Next(ctx context.Context) bool {
	it.resume()
	for it.err == nil {
		if it.err = it.f.run.Tick(); it.err != nil {
			return false
		}
		switch {
		case it.passing == nil:
			if !it.nextPair() {
				return false
			}
		case it.inRow:
			if it.nextMatch() {
				return true
			}
		case it.nextPassing(ctx):
		case it.err != nil:
		case it.nextUnmatched():
			return true
		default:
			if !it.nextPair() {
				return false
			}
		}
	}
	return false
}

// nextPassing fetches the next row of the passing side, and finds its first candidate among the kept rows.
func (it *joinRows) nextPassing(ctx context.Context) bool {
	s := it.passing
	row, more, err := s.next(ctx)
	if !more {
		return it.fail(err)
	}
	if it.match, err = it.firstMatch(ctx, row); err != nil {
		return it.fail(err)
	}
	it.inRow, it.hit = it.match >= 0 || s.all, false
	if it.inRow {
		for _, c := range s.columns {
			it.out[s.at+c] = row[c]
		}
	}
	return true
}

// firstMatch returns the first kept row that may match a passing one, or -1.
func (it *joinRows) firstMatch(ctx context.Context, row []Value) (int32, error) {
	if it.merge != nil {
		if err := it.reach(ctx, row); err != nil {
			return -1, err
		}
	}
	if it.kept.fresh != nil {
		if err := it.refresh(row); err != nil {
			return -1, err
		}
	}
	if it.table == nil {
		return it.firstCandidate(row), nil
	}
	if ok, err := it.keyOf(it.passing, row); err != nil && it.passing.isSievedOut(&it.f) {
		return -1, nil
	} else if !ok {
		return -1, err
	}
	return it.table.first(it.key), nil
}

// next takes a row of the side.
func (s *joinSide) next(ctx context.Context) (row []Value, more bool, err error) {
	switch {
	case s.passed < s.shelf.Len()+len(s.rows):
		s.passed++
		return s.unpacked(s.passed - 1), true, nil
	case s.rest == nil:
		return nil, false, nil
	}
	if row, more = s.fetch(ctx); more {
		return row, true, nil
	}
	return nil, false, s.rest.Err()
}

// nextMatch tests the next candidate for the passing row. After the last candidate, an outer join returns the passing
// row with nulls if nothing has matched.
func (it *joinRows) nextMatch() bool {
	i := it.match
	if i < 0 {
		it.inRow = false
		if !it.passing.all || !it.alone() {
			return false
		}
		clear(it.out[it.kept.at : it.kept.at+it.kept.width])
		it.row = it.out
		return true
	}
	switch {
	case it.table != nil:
		it.match = it.table.next[i]
	case it.candidates.next > 0:
		it.match = it.candidates.take()
	case int(i)+1 < len(it.kept.rows):
		it.match++
	default:
		it.match = -1
	}
	it.kept.unpack(it.out[it.kept.at:], it.kept.shelf.Row(it.kept.rows, int(i)))
	if it.cond != nil {
		it.f.row = it.out
		v, err := it.cond.eval(&it.f)
		if err != nil || !v.IsTrue() {
			it.err = err
			return false
		}
	}
	it.hit = true
	if it.matched != nil {
		it.matched[i] = true
	}
	it.row = it.out
	return true
}

// nextUnmatched advances to the next kept row that nothing has matched, if the join preserves the kept side.
func (it *joinRows) nextUnmatched() bool {
	for ; it.looked < len(it.matched); it.looked++ {
		if !it.matched[it.looked] {
			clear(it.out[it.passing.at : it.passing.at+it.passing.width])
			it.kept.unpack(it.out[it.kept.at:], it.kept.shelf.Row(it.kept.rows, it.looked))
			it.row = it.out
			it.looked++
			return true
		}
	}
	return false
}

// nextPair continues with the next piece, or with the next pair of partitions.
func (it *joinRows) nextPair() bool {
	if it.again != nil {
		more, err := it.nextPiece()
		if more || err != nil {
			return it.fail(err) || more
		}
	}
	if len(it.todo) == 0 {
		return false
	}
	last := len(it.todo) - 1
	p := it.todo[last]
	it.todo = it.todo[:last]
	if it.err = cmp.Or(it.kept.close(), it.passing.close(), it.begin(p)); it.err != nil {
		it.todo = append(it.todo, p) // so that Close finds it
	}
	return it.err == nil
}

func (it *joinRows) Close() error {
	if it.sharesKept {
		it.kept = nil
	}
	sides := []*joinSide{it.kept, it.passing}
	if it.merge != nil {
		sides = append(sides, it.merge.side)
	}
	for _, p := range it.todo {
		sides = append(sides, p.left, p.right)
	}
	var err error
	for _, s := range sides {
		err = cmp.Or(err, s.close())
	}
	it.kept, it.passing, it.todo, it.table, it.candidates = nil, nil, nil, nil, keptCandidates{}
	return err
}

func (s *joinSide) close() error {
	if s == nil {
		return nil
	}
	rest := s.rest
	s.shelf.Drop()
	s.rows, s.arena, s.rest, s.batch, s.batches = nil, rowArena{}, nil, nil, false
	if rest == nil {
		return nil
	}
	return rest.Close()
}
