package segment

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// A summary has a few intervals that include the values of some consecutive entries. These runs of entries begin at
// the multiples of Segment.Summarized, so that a merge only has to join the two summaries where its parts meet. Each
// further level summarizes fanOut summaries of the level before, so a search passes over a long history in a few
// steps:
//
//	level 2   |                          1..95                           |
//	level 1   |          1..52          |            48..95              |
//	level 0   | 1..20 | 19..31 | 30..52 | 48..66 | 67..80 | 79..95, null |

const (
	fanOut        = 32
	intervalWords = 2 * len(Rank{})
)

// summaryWords returns the number of words in a stored summary. A summary consists of Gaps + 1 intervals, some of
// which may be empty, and one word of flags.
func (s Segment) summaryWords() int { return (s.Gaps+1)*intervalWords + 1 }

// summaryStart returns the first word of summary n.
//
// Two files of the same name can have different summaries, if one was cut or merged and the other built at once. A
// search may get blocks of both, from the cache or after a copy from two members. Each file's summary is right by
// itself, but a mix of intervals from both could leave values out. So a summary with gaps never crosses the end of a
// block.
func (s Segment) summaryStart(n int) int {
	words := s.summaryWords()
	if s.Gaps == 0 {
		return n * words
	}
	perBlock := blockRecords / words
	return n/perBlock*blockRecords + n%perBlock*words
}

type summary struct {
	values intervals
	null   bool
	sparse bool // at least one summary below this one has no values
}

func (s *summary) add(v *Value) {
	s.null = s.null || v.Null
	if v.HasRank {
		s.values.add(interval{v.Rank, v.Rank})
	}
}

func (s *summary) join(o *summary) {
	s.null = s.null || o.null
	for _, in := range o.values.all() {
		s.values.add(in)
	}
}

func (s *summary) overlaps(r *Range) bool {
	overlaps := func(in interval) bool { return !in.high.below(&r.Low) && !r.High.below(&in.low) }
	return (s.null && r.Null) || (!r.High.below(&r.Low) && slices.ContainsFunc(s.values.all(), overlaps))
}

// isWithin reports whether all summaries below s overlap a range.
func (s *summary) isWithin(r *Range) bool {
	exceeds := func(in interval) bool { return in.low.below(&r.Low) || r.High.below(&in.high) }
	return !s.sparse && !slices.ContainsFunc(s.values.all(), exceeds)
}

// summaries returns the number of summaries in level 0.
func (s Segment) summaries() int {
	if s.Summarized == 0 || s.Blind {
		return 0
	}
	return int(s.Last.ID)/s.Summarized - int(s.First())/s.Summarized + 1
}

// summaryLevel is a level of the summaries in a file.
type summaryLevel struct {
	start, count int // the level's range among the summaries of all levels
	entries      int // how many entries each of its summaries covers
}

// summaryLevels returns the levels from level 0 up to the one with a single summary, and the total number of
// summaries.
func (s Segment) summaryLevels() (levels []summaryLevel, total int) {
	for count, entries := s.summaries(), s.Summarized; ; count, entries = (count+fanOut-1)/fanOut, entries*fanOut {
		levels, total = append(levels, summaryLevel{total, count, entries}), total+count
		if count <= 1 {
			return levels, total
		}
	}
}

// The flags in the last word of a stored summary.
const nullFlag, sparseFlag = 1, 2

// addSummaries writes a level of summaries, and those above it.
func (w *writer) addSummaries(level []summary) {
	var above []summary
	for group := range slices.Chunk(level, fanOut) {
		var all summary
		for i := range group {
			w.addSummary(&group[i])
			all.join(&group[i])
			all.sparse = all.sparse || group[i].sparse || group[i].values.count == 0
		}
		above = append(above, all)
	}
	if len(level) > 1 {
		w.addSummaries(above)
	}
}

func (w *writer) addSummary(s *summary) {
	if words := (Segment{Gaps: w.gaps}).summaryWords(); w.gaps > 0 && w.filled+words > blockRecords { // see summaryStart
		w.flush()
	}
	s.values.limit(w.gaps)
	for n, in := range s.values.list[:w.gaps+1] {
		if n >= s.values.count {
			in = interval{low: MaxRank}
		}
		for i := range in.low {
			w.add(in.low[i])
			w.add(in.high[i])
		}
	}
	var flags uint64
	if s.null {
		flags |= nullFlag
	}
	if s.sparse {
		flags |= sparseFlag
	}
	w.add(flags)
}

// summary reads summary number n.
func (r *Reader) summary(n int) (s summary) {
	start, words := r.segment.summaryStart(n), r.segment.summaryWords()
	word := func(i int) uint64 { return r.word(&r.summaries, start+i) }
	for at := 0; at < words-1; at += intervalWords {
		var in interval
		for i := range in.low {
			in.low[i], in.high[i] = word(at+2*i), word(at+2*i+1)
		}
		if !in.high.below(&in.low) {
			s.values.add(in)
		}
	}
	flags := word(words - 1)
	s.null, s.sparse = flags&nullFlag != 0, flags&sparseFlag != 0
	return s
}

// appendSummaries appends the segment's summaries of level 0 to list, which holds those of the preceding segment. It
// joins the two summaries at the boundary if they belong to the same run of entries.
func (r *Reader) appendSummaries(list []summary) []summary {
	for n := range r.segment.summaries() {
		s := r.summary(n)
		if n == 0 && len(list) > 0 && int(r.segment.First())%r.segment.Summarized != 0 {
			list[len(list)-1].join(&s)
		} else {
			list = append(list, s)
		}
	}
	return list
}

// Overlapping yields the runs of entries that may have a value in the wanted range, until yield returns false. It
// considers only the entries from..to, which must lie in the segment, and leaves out failed entries. The segment must
// have summaries.
func (r *Reader) Overlapping(wanted Range, from, to replication.EntryID, descending bool,
	yield func(from, to replication.EntryID) bool) {
	levels, _ := r.segment.summaryLevels()
	origin := r.segment.First() - r.segment.First()%replication.EntryID(r.segment.Summarized)
	var visit func(l, n int) bool
	visit = func(l, n int) bool {
		begin := origin + replication.EntryID(n*levels[l].entries)
		low, high := max(from, begin), min(to, begin+replication.EntryID(levels[l].entries-1))
		if low > high {
			return true
		}
		switch s := r.summary(levels[l].start + n); {
		case !s.overlaps(&wanted):
			return true
		case l == 0 || s.isWithin(&wanted):
			return yield(low, high)
		}
		for i := range fanOut {
			if descending {
				i = fanOut - 1 - i
			}
			if !visit(l-1, n*fanOut+i) {
				return false
			}
		}
		return true
	}
	visit(len(levels)-1, 0)
}
