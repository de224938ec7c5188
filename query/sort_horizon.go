package query

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/query/relation"
)

// horizon is a cutoff for the scans below ORDER BY … LIMIT. Rows whose first sort key comes after the horizon cannot
// be in the result, so the scans may skip them. For example, once ORDER BY x LIMIT 10 holds ten rows, no row with a
// greater x than the tenth is needed. A horizon lasts for one reading of the sort's input.
//
// Normally the horizon moves with the last row that the sort keeps. That saves nothing below a step that reads ahead,
// such as a join. There, each scan first finds the key of its own first rows, and fixes the horizon at that key. If
// the steps above then produce too few rows within the horizon, the sort reads its input again with a wider one, and
// finally with none.
//
// A scan whose rows all reach the sort also finds the key at which OFFSET ends, so that the sort keeps only the
// requested page. If no step reads ahead and there is no long OFFSET, the scan lets a sorted index guess the horizon.
// The sort checks a guess in the same way as a fixed horizon.
//
// A scan begins at the end of the log that suits the first sort key. That may be the wrong end for the rows that tie in
// that key. For ORDER BY priority DESC, id, the scan reads backwards, so each row of the top priority has a lower id than
// all kept rows, and displaces one of them. That takes longer than reading the row. When the sort notices this, it
// starts again with the horizon that it has reached, and its scans read in the other direction.
//
// Those ties may not be the first rows after all. For ORDER BY finished_at DESC NULLS LAST, id, they may be the nulls of
// the latest rows, and reading on from the oldest row would cost a full scan. So the scans turn back as soon as the
// horizon moves past the ties.
type horizon struct {
	key  sortKey
	sort *firstRows
	// The field last is the key of the sort's last row, or nil while the sort has room for more rows. Workers read
	// this field. The key only gets stricter, so a worker that sees an outdated key merely passes more rows.
	last atomic.Pointer[Value]

	needed int // how many rows of the sort are needed; 0 for all
	rows   int // how many rows each scan supplies within a fixed or guessed horizon; 0 forbids both
	offset int // how many of the needed rows OFFSET drops unseen
	round  int

	isInOrder bool // the input has just the rows that the sort would return: see maybeReadLatest

	offered int  // how many rows the sort has read
	mayTurn bool // a scan could read in the other direction
	turns   int  // how often the scans have changed their direction

	reach   *Value           // the key up to which the input is complete; nil if all of it is
	guesses []relation.Reach // the input is complete only within each of these ranges: see guessHorizon
	within  int              // the rows of the sort that are within all limits
	skipped int              // the rows of the offset that the sort has not kept
	gaveUp  bool             // a scan has failed with errNoHorizon
}

// horizonSite is the key of a sort's horizon in run.shared.
type horizonSite struct{ mayFix bool }

const (
	// maxRounds is how often a sort tries a fixed or guessed horizon.
	maxRounds = 3
	// guessGrowth is the factor by which a guess is widened if none of its rows has passed the filter.
	guessGrowth = 16
	// maxFixedRows is the most rows for which a sort fixes or guesses a horizon.
	maxFixedRows = 100_000
	// fewDisplaced is how many kept rows a sort replaces in about the time that it takes to start again.
	fewDisplaced = 512
	// maxTurns is how often the scans change their direction. It is even, so that they can always turn back.
	maxTurns = 4
)

// errWrongEnd makes the sort read its input again, in the other direction. It never reaches a client.
var errWrongEnd = errors.New("the first rows arrive in reverse order")

// orderScans tells the scans below a sort with a limit about its first key. mayRepeat says that reading the input
// twice, or only in part, has no visible effect.
func (n *sortNode) orderScans(entersWith, mayRepeat bool) {
	site := &horizonSite{}
	atScan := func(scan *scanNode, o ordering) *scanNode {
		if scan.follow || scan.rel.Desc().EntryID < 0 || o.path.readsAhead && !mayRepeat || slices.ContainsFunc(scan.filter, isVolatile) {
			return nil
		}
		out := scan.clone()
		out.sorted = &scanOrder{site, o.keys[0], o.path}
		out.sorted.path.mayFail = o.path.mayFail || slices.ContainsFunc(n.keys, func(k sortKey) bool { return bareColumn(k.e) == nil })
		return out
	}
	if mayHaveEffects(n.keys[0].e) || slices.ContainsFunc(keyExprs(n.keys), isVolatile) {
		return
	}
	o := ordering{keys: n.keys[:1], entersSubqueries: true, entersWith: entersWith, atScan: atScan}
	if n.keepsAll { // the horizon of such a sort does not move
		o.path = orderPath{changesRows: true, readsAhead: true, combinesRows: true}
	}
	if input, ok := o.push(n.input); ok {
		n.input, n.site, site.mayFix = input, site, mayRepeat
	}
}

// firstHorizon returns the horizon for a sort's first reading of its input.
func (site *horizonSite) firstHorizon(key sortKey, most, offset int) *horizon {
	h := &horizon{key: key, needed: most}
	if site != nil && site.mayFix && most > 0 {
		h.offset = offset
		if most <= maxFixedRows {
			h.rows = most + most/8 + 2
		}
	}
	return h
}

// count counts the sort's rows that lie within the horizon's limits. It is called at the end of the input.
func (h *horizon) count() {
	s := h.sort
	h.within = h.skipped
	for i := 0; i < len(s.rows) && h.isLimited() && s.runs == nil; i++ {
		key := s.rows[i].row[s.at[0]]
		lacks := func(guess relation.Reach) bool { return !guess.Has(key) }
		if (h.reach == nil || h.key.compare(key, *h.reach) <= 0) && !slices.ContainsFunc(h.guesses, lacks) {
			h.within++
		}
	}
}

// isLimited reports whether a scan has left out rows that the sort may need.
func (h *horizon) isLimited() bool { return h.reach != nil || h.guesses != nil }

// wider returns the horizon for another reading of the input, or nil if the result of this reading is final. An error
// under a fixed horizon is not final, since it may come from a window or a group that the horizon has cut short.
func (h *horizon) wider(err error) *horizon {
	if errors.Is(err, errWrongEnd) {
		return h.turned()
	}
	next := &horizon{key: h.key, needed: h.needed, round: h.round + 1, turns: h.turns}
	if !h.isLimited() && (err == nil || !h.gaveUp) {
		return nil
	}
	if err != nil {
		return next
	}
	if h.within >= h.needed {
		return nil
	}
	var rows int
	if h.within > 0 {
		rows = 2 * h.rows * h.needed / h.within
	} else if h.reach == nil {
		rows = guessGrowth * h.rows
	}
	if next.round < maxRounds && rows <= maxFixedRows {
		next.rows = rows
	}
	return next
}

// isTurned reports whether the scans read against the direction of the first key.
func (h *horizon) isTurned() bool { return h.turns%2 == 1 }

// turned returns the horizon for reading the input in the other direction. It begins where h has ended. That key is also
// its reach, so the sort checks that it finds enough rows within the horizon again.
func (h *horizon) turned() *horizon {
	next := &horizon{key: h.key, needed: h.needed, rows: h.rows, offset: h.offset, round: h.round, turns: h.turns + 1, reach: h.last.Load()}
	next.last.Store(next.reach)
	return next
}

// follow is called after the sort has read more rows. It moves the horizon to the key of the sort's last row. Sharing
// the key is safe, since a kept row never changes. It returns errWrongEnd if the scans should turn round.
func (h *horizon) follow(rows int) error {
	s := h.sort
	h.offered += rows
	if s.most == 0 || s.runs != nil || len(s.rows) < s.most {
		return nil
	}
	h.last.Store(&s.last()[s.at[0]])
	if h.mayTurn && h.turns < maxTurns && h.readsFromWrongEnd() {
		return errWrongEnd
	}
	return nil
}

// readsFromWrongEnd reports whether the other direction would suit the scans better. The sort must be full.
func (h *horizon) readsFromWrongEnd() bool {
	s := h.sort
	if h.isTurned() {
		return h.reach != nil && h.key.compare(*h.last.Load(), *h.reach) < 0
	}
	// Ties in random order do not meet both conditions: it takes about 55 times as many rows as the sort keeps to
	// replace the kept rows four times, and by then only one row in 14 has displaced another.
	return s.displacedTies > fewDisplaced+4*s.most && s.displacedTies > h.offered/8
}
