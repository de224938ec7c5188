package replication

import (
	"fmt"
	"sort"
	"strings"
)

// Segment says that the entries of a term begin at Start. Those entries end where the next segment starts.
type Segment struct {
	Term  Term
	Start EntryID
}

// History is the term history of a log: it gives the term that each entry was written in. Both
// terms and starts rise strictly. A History is a value and never changed in place.
//
// Two logs that have the same term at an entry are equal up to that entry (I4). So two
// histories show where two logs diverge; the lengths of the logs do not.
type History []Segment

// TermAt is the term of entry id, or 0 before the first segment.
func (h History) TermAt(id EntryID) Term {
	if i := h.segmentAt(id); i >= 0 {
		return h[i].Term
	}
	return 0
}

// Forgotten reports whether h lacks the terms of some entries of a log that begins at first. If so, it returns the
// first entry that h covers, which is always committed. Otherwise it returns 0. See KeepTerms.
func (h History) Forgotten(first EntryID) EntryID {
	if len(h) > 0 && h[0].Start > first {
		return h[0].Start
	}
	return 0
}

// LastTerm returns the term of a log that ends at tail, which is the term of the last segment that the log has
// reached. A segment that starts at tail+1 counts although it has no entries yet. It shows that this log equals the log
// that the segment's writer chose to continue.
func (h History) LastTerm(tail EntryID) Term { return h.TermAt(tail + 1) }

// UpTo is the history of a log that ends at tail: without the segments that the log has not
// reached.
func (h History) UpTo(tail EntryID) History {
	n := len(h)
	for n > 0 && h[n-1].Start > tail+1 {
		n--
	}
	return h[:n:n]
}

// Extend returns h with a segment for term t that begins at the given entry. Segments of h that start there or later
// are dropped: they have no entries.
func (h History) Extend(t Term, start EntryID) History {
	n := len(h)
	for n > 0 && h[n-1].Start >= start {
		n--
	}
	out := make(History, n, n+1)
	copy(out, h[:n])
	return append(out, Segment{Term: t, Start: start})
}

// Common returns the last entry up to which two logs are the same; 0 if they have none in
// common. One log has history a and ends at aEnd, the other has history b and ends at bEnd.
func Common(a History, aEnd EntryID, b History, bEnd EntryID) EntryID {
	end := min(aEnd, bEnd)
	for end > 0 {
		i, j := a.segmentAt(end), b.segmentAt(end)
		if i >= 0 && j >= 0 && a[i].Term == b[j].Term {
			return end
		}
		// The two logs differ at the entry in the variable end. Go back to before the segment that began later: above
		// that point the two terms stay the same.
		var start EntryID
		if i >= 0 {
			start = max(start, a[i].Start)
		}
		if j >= 0 {
			start = max(start, b[j].Start)
		}
		if start == 0 {
			return end // neither history covers end: it is 0, or both have trimmed or forgotten it
		}
		end = start - 1
	}
	return 0
}

// Trimmed returns h without the segments whose entries are all below id.
func (h History) Trimmed(id EntryID) History {
	return h[max(h.segmentAt(id), 0):]
}

// segmentAt is the index of the segment that holds entry id, or -1.
func (h History) segmentAt(id EntryID) int {
	if n := len(h); n == 0 || h[n-1].Start <= id {
		return n - 1
	}
	return sort.Search(len(h), func(i int) bool { return h[i].Start > id }) - 1
}

// check returns an error unless terms and starts rise strictly.
func (h History) check() error {
	for i := 1; i < len(h); i++ {
		if h[i].Term <= h[i-1].Term || h[i].Start <= h[i-1].Start {
			return fmt.Errorf("terms or starts of history %v do not rise", h)
		}
	}
	return nil
}

func (h History) String() string {
	parts := make([]string, len(h))
	for i, s := range h {
		parts[i] = fmt.Sprintf("%d:%d", s.Term, s.Start)
	}
	return "[" + strings.Join(parts, " ") + "]"
}
