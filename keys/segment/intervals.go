package segment

// MaxGaps is the most gaps that a summary keeps between its least and its greatest value. Without them, one device whose
// clock says 1970 would make every summary of an index on time overlap all earlier times.
const MaxGaps = 3

// interval is the ranks low..high.
type interval struct{ low, high Rank }

// intervals is a superset of the ranks that were added to it, as a short list of intervals. When the list gets too
// long, the two intervals with the narrowest gap between them are joined.
type intervals struct {
	list  [MaxGaps + 2]interval // sorted and disjoint; add needs one spare element
	count int
}

func (s *intervals) all() []interval { return s.list[:s.count] }

func (s *intervals) add(added interval) {
	if s.count > 0 && added.low.isSuccessorOf(&s.list[s.count-1].high) { // the common case with a serial key
		s.list[s.count-1].high = added.high
		return
	}
	end := s.count // the end of the intervals that begin within or before added
	for end > 0 && added.high.below(&s.list[end-1].low) {
		end--
	}
	begin := end // the first interval that overlaps added
	for begin > 0 && !s.list[begin-1].high.below(&added.low) {
		begin--
	}
	if begin < end && s.list[begin].low.below(&added.low) {
		added.low = s.list[begin].low
	}
	if begin < end && added.high.below(&s.list[end-1].high) {
		added.high = s.list[end-1].high
	}
	s.replace(begin, end, added)
	s.limit(MaxGaps)
}

// limit closes the narrowest gaps until at most the given number are left.
func (s *intervals) limit(gaps int) {
	for s.count > gaps+1 {
		at, narrowest := 1, MaxRank
		for i := 1; i < s.count; i++ {
			if width := s.list[i].low.minus(&s.list[i-1].high); width.below(&narrowest) {
				at, narrowest = i, width
			}
		}
		s.replace(at-1, at+1, interval{s.list[at-1].low, s.list[at].high})
	}
}

func (s *intervals) replace(begin, end int, with interval) {
	s.count = begin + 1 + copy(s.list[begin+1:], s.list[end:s.count])
	s.list[begin] = with
}

// isSuccessorOf reports whether o and r could be the ranks of two consecutive integers.
func (r *Rank) isSuccessorOf(o *Rank) bool { return r[0] != 0 && r[0]-1 == o[0] && r[1]|o[1] == 0 }
