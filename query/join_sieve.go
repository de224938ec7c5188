package query

import (
	"hash/maphash"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// sieve is a Bloom filter with a single hash function. It tells a scan below a join which values of a key the other
// side has. The scan then drops most rows without a match, before it decodes their columns and before lower joins
// process them. A condition on the last relation of a query thus reduces the rows of the first relation, whatever the
// order of the joins.
//
// A scan takes its prefilters when it begins, which is before the join knows which side it keeps. So both sides get
// sieves that admit everything, and the join later fills those of the passing side. Workers may be reading a sieve at
// that time.
type sieve struct {
	key  int                      // the index of the key among the join's keys
	bits atomic.Pointer[[]uint64] // one bit for each hash; the length is a power of two
}

// addSieves adds sieves to the scans of a side, before the side is read. It adds none below a step that may fail for a
// row, because the statement's error would then depend on when the sieve is filled.
func (it *joinRows) addSieves(s *joinSide) {
	for i, key := range s.keys {
		scan, e := scanOf(s.rest, key, mayFail)
		c := bareColumn(e)
		if it.merge != nil || c == nil || !isExact(c.t) || !scan.rel.Desc().IsDeclared(c.index) {
			continue
		}
		if s.join() != nil { // add a link, so that the sieve can be filled before the lower join begins
			it.addLink(&link{join: it, long: s, short: joinSource{joinSide: s.other}, scan: scan})
		}
		added := &sieve{key: i}
		s.sieves = append(s.sieves, added)
		scan.spec.Prefilters = append(scan.spec.Prefilters, relation.Prefilter{Column: c.index, Kind: relation.PrefilterTest, Test: added.admits})
	}
}

// fillSieves is called when all rows of the kept side are in memory.
func (it *joinRows) fillSieves(kept, passing *joinSide) {
	for _, s := range passing.sieves {
		set := make([]uint64, 1<<bits.Len(uint(len(kept.rows)/4)))
		for i := range kept.rows {
			if it.f.run.Tick() != nil {
				return
			}
			it.f.row = kept.unpacked(i)
			// Skip a key whose evaluation fails. In that case either the join itself fails, or an earlier key of the
			// row is null, so that the row matches nothing.
			if v, err := kept.keys[s.key].eval(&it.f); err == nil {
				word, bit := bitOf(v, set)
				*word |= bit
			}
		}
		s.bits.Store(&set)
	}
	passing.sieves, passing.filled = nil, append(passing.filled, passing.sieves...)
}

// isSievedOut reports whether one of the side's filled sieves rejects the frame's row. The scan may have let the row
// through, if it read the row before the sieve was filled.
func (s *joinSide) isSievedOut(f *frame) bool {
	return slices.ContainsFunc(s.filled, func(by *sieve) bool { v, err := s.keys[by.key].eval(f); return err == nil && !by.admits(v) })
}

func (s *sieve) admits(v Value) bool {
	set := s.bits.Load()
	if set == nil {
		return true
	}
	word, bit := bitOf(v, *set)
	return *word&bit != 0
}

func bitOf(v Value, set []uint64) (word *uint64, bit uint64) {
	hash := uint64(v.Int()) * 0x9e3779b97f4a7c15 >> 28
	if v.Kind() == datum.KindString {
		hash = maphash.String(keySeed, v.Str())
	}
	return &set[hash>>6&uint64(len(set)-1)], 1 << (hash & 63)
}
