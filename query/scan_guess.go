package query

import (
	"encoding/binary"
	"math"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// guessHorizon fixes the horizon of a scan that is sorted by a uuid key, before it has read a row. Random UUIDs are spread
// evenly, so the size of the table tells how far the first rows reach, and the key's index lists that range. If the guess
// leaves too few rows, the sort reads its input again.
func (it *scanRows) guessHorizon(h *scanHorizon) {
	const worthGuessing = 16 // rows of the table for each row within the guess
	x := it.ordering
	log, isLog := implements[relation.Log](it.rel)
	if !isLog || x == nil || !x.IsDerived() || x.Type != datum.UUIDOID || h.of.rows == 0 || h.path.changesRows {
		return
	}
	rows := float64(h.of.rows) + 4*math.Sqrt(float64(h.of.rows)) // so that chance seldom leaves too few
	share := rows / float64(log.Candidates(it.f.run.Ctx, relation.ScanSpec{AppendedAt: relation.FullSpan()}, it.spans))
	if share*worthGuessing > 1 {
		return
	}
	low, high := uuidRange(x, it.spec.Lookups)
	width := uint64(share * math.MaxUint64)
	if high < low || high-low <= width {
		return
	}
	last := low + width
	if h.key.desc {
		last = high - width
	}
	reach := datum.Bytes(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, last), 0))
	if h.of.reach == nil || h.key.compare(reach, *h.of.reach) < 0 {
		h.of.reach = &reach
	}
	it.narrow(selection{lookups: []relation.Lookup{it.finderOf(h.key)(reach)}})
}

// uuidRange returns the first halves of the lowest and the highest value that look-ups ask of an index.
func uuidRange(x *relation.Index, lookups []relation.Lookup) (low, high uint64) {
	high = math.MaxUint64
	for _, l := range lookups {
		if l.Kind == relation.LookupAny && len(l.Parts) == 1 {
			l = l.Parts[0]
		}
		if l.Kind != relation.LookupRange || l.Index != x {
			continue
		}
		if !l.Low.IsNull() {
			low = max(low, binary.BigEndian.Uint64(l.Low.Bytes()))
		}
		if !l.High.IsNull() {
			high = min(high, binary.BigEndian.Uint64(l.High.Bytes()))
		}
	}
	return low, high
}
