package history

import (
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// good returns a correct record of four entries: two single ones of term 1, and a group of term
// 2 that was tried twice.
func good() *Stream {
	s := &Stream{Name: "s"}
	s.View(View{Span: Span{0, 1 * ms}, Who: "w1", Claim: 1})
	s.Appended(Attempt{Span: Span{2 * ms, 3 * ms}, Who: "w1", Digests: []uint64{11}, First: 1, Term: 1})
	s.Appended(Attempt{Span: Span{4 * ms, 5 * ms}, Who: "w1", Digests: []uint64{12}, Outcome: Unknown})
	s.Appended(Attempt{Span: Span{5 * ms, 6 * ms}, Who: "w1", Digests: []uint64{99}, Outcome: NotApplied})
	s.Leased(Lease{Who: "w1", Term: 1, From: 1 * ms, Until: 10 * ms})
	s.Observe(2, Entry{1, 12}, "r")
	s.View(View{Span: Span{8 * ms, 9 * ms}, Who: "r", Tail: 2, Hash: s.hashLocked(2), Recent: true})
	s.View(View{Span: Span{7 * ms, 20 * ms}, Who: "w2", Tail: 2, Claim: 2})
	s.Leased(Lease{Who: "w2", Term: 2, From: 20 * ms, Until: 40 * ms})
	s.Appended(Attempt{Span: Span{21 * ms, 22 * ms}, Who: "w2", Digests: []uint64{13, 14}, Outcome: Unknown})
	s.Appended(Attempt{Span: Span{23 * ms, 24 * ms}, Who: "w2", Digests: []uint64{13, 14}, First: 3, Term: 2})
	s.View(View{Span: Span{30 * ms, 31 * ms}, Who: "w2", Tail: 4, Hash: s.hashLocked(4), Recent: true})
	return s
}

// TestCheck fails if a check misses its violation, or reports one in a correct record. Each
// case has one mistake.
func TestCheck(t *testing.T) {
	late := Span{50 * ms, 51 * ms}
	for _, c := range []struct {
		name  string
		spoil func(*Stream)
		tail  int64
		want  string
	}{
		{"nothing", func(*Stream) {}, 4, ""},
		{"an acknowledged entry is lost", func(*Stream) {}, 3, "the log ends at 3"},
		{"an entry is seen by no client", func(*Stream) {}, 5, "no client has seen entry 5"},
		{"two nodes differ", func(s *Stream) { s.Observe(2, Entry{1, 77}, "n3") }, 4, "entry 2 is 4d of term 1 for n3, but was c of term 1"},
		{"a term is changed", func(s *Stream) { s.Observe(2, Entry{2, 12}, "n3") }, 4, "entry 2 is c of term 2"},
		{"an entry is doubled", func(s *Stream) { s.Observe(5, Entry{2, 12}, "n3") }, 5, "entries 2 and 5 are the same append"},
		{"what was not applied is there", func(s *Stream) { s.Observe(5, Entry{2, 99}, "n3") }, 5, "entry 5 was reported as not applied"},
		{"a retry finds its entry", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w1", Digests: []uint64{12}, Outcome: Present, First: 2})
		}, 4, ""},
		{"a retry finds an entry that is lost", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w2", Digests: []uint64{15}, Outcome: Unknown})
			s.Appended(Attempt{Span: late, Who: "w2", Digests: []uint64{15}, Outcome: Present, First: 5})
		}, 4, "w2 was told at 51ms that its append is there as entry 5, but it is entry 0"},
		{"a retry takes another's entry for its own", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w1", Digests: []uint64{15}, Outcome: Present, First: 2})
		}, 4, "w1 was told at 51ms that its append is there as entry 2"},
		{"a retry is told that its entry is not there", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w1", Digests: []uint64{12}, Outcome: Absent, First: 2})
		}, 4, "entry 2 was reported as not applied"},
		{"a retry comes before what is seen of it", func(s *Stream) {
			s.Appended(Attempt{Span: Span{40 * ms, 41 * ms}, Who: "w2", Digests: []uint64{15}, Outcome: Unknown})
			s.Appended(Attempt{Span: Span{42 * ms, 43 * ms}, Who: "w2", Digests: []uint64{15}, Outcome: Present, First: 5})
			s.Observe(5, Entry{2, 15}, "r")
			s.View(View{Span: late, Who: "r", Tail: 4, Hash: s.hashLocked(4), Recent: true})
		}, 5, "r saw 4 at 50ms, although w2 appended up to 5"},
		{"an entry was never appended", func(s *Stream) { s.Observe(5, Entry{2, 98}, "n3") }, 5, "entry 5 was never appended by a client"},
		{"terms fall", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w1", Digests: []uint64{15}, First: 5, Term: 1})
		}, 5, "entry 5 is of term 1, the one before it of term 2"},
		{"half a group", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w2", Digests: []uint64{15, 16}, Outcome: Unknown})
			s.Observe(5, Entry{2, 15}, "n1")
		}, 5, "is not whole"},
		{"a group in pieces", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w2", Digests: []uint64{15, 17}, Outcome: Unknown})
			s.Appended(Attempt{Span: late, Who: "w2", Digests: []uint64{16}, Outcome: Unknown})
			for i, d := range []uint64{15, 16, 17} {
				s.Observe(5+int64(i), Entry{2, d}, "n1")
			}
		}, 7, "is not whole"},
		{"the end of a group without its beginning", func(s *Stream) {
			s.Appended(Attempt{Span: late, Who: "w2", Digests: []uint64{15, 16}, Outcome: Unknown})
			s.Observe(5, Entry{2, 16}, "n1")
		}, 5, "is not whole"},
		{"a reader saw another log", func(s *Stream) {
			s.View(View{Span: late, Who: "r", Tail: 3, Hash: 5})
		}, 4, "r saw other entries up to 3"},
		{"a reader saw what is gone", func(s *Stream) {
			s.View(View{Span: late, Who: "r", Tail: 9, Hash: 5})
		}, 4, "r saw 9 entries, but the log ends at 4"},
		{"a stale read", func(s *Stream) {
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "r", Tail: 2, Hash: s.hashLocked(2), Recent: true})
		}, 4, "r saw 2 at 40ms, although w2 saw 4"},
		{"a read of the future", func(s *Stream) {
			s.View(View{Span: Span{22 * ms, 22500 * time.Microsecond}, Who: "r", Tail: 4, Hash: s.hashLocked(4), Recent: true})
		}, 4, "although r saw 4"},
		{"a claim that recovered too little", func(s *Stream) {
			s.View(View{Span: late, Who: "w3", Tail: 3, Claim: 3})
		}, 4, "w3 claimed at 3 at 50ms, although"},
		{"a term that another claim was before", func(s *Stream) {
			s.View(View{Span: late, Who: "w3", Tail: 4, Claim: 2})
		}, 4, "not linearizable"},
		{"an append of a writer that was replaced", func(s *Stream) {
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "w3", Tail: 4, Claim: 3})
			s.Appended(Attempt{Span: late, Who: "w2", Digests: []uint64{15}, First: 5, Term: 2})
		}, 5, "at term 2, although w3 claimed at 4"},
		{"a node forgets what it has shown", func(s *Stream) {
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "r", Tail: 1, Hash: s.hashLocked(1)})
		}, 4, "r saw 1 entries at 40ms, but 2 at 9ms"},
		{"a read that lags, of a node that has shown no more", func(s *Stream) {
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "n3", Tail: 1, Hash: s.hashLocked(1)})
		}, 4, ""},
		{"a read that lags behind a restart of all nodes", func(s *Stream) {
			s.Restarted(35 * ms)
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "n3", Tail: 3, Hash: s.hashLocked(3)})
		}, 4, "n3 saw 3 entries at 40ms, after all nodes were down at 35ms, although w2 knew 4 before"},
		{"a read that lags, long after a restart", func(s *Stream) {
			s.Restarted(10 * ms)
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "n3", Tail: 2, Hash: s.hashLocked(2)})
		}, 4, ""},
		{"leases overlap", func(s *Stream) {
			s.Leased(Lease{Who: "w3", Term: 3, From: 39 * ms, Until: 60 * ms})
		}, 4, "the lease of w2 (term 2) runs until 40ms"},
		{"a lease outlasts the one after the next", func(s *Stream) {
			s.Leased(Lease{Who: "w0", Term: 0, From: 0, Until: 30 * ms})
		}, 4, "the lease of w0 (term 0) runs until 30ms"},
		{"two claims of one term", func(s *Stream) {
			s.Leased(Lease{Who: "w3", Term: 2, From: 70 * ms, Until: 80 * ms})
		}, 4, "have both claimed it at term 2"},
		{"a writer rises, and a view is behind", func(s *Stream) {
			s.Told(Token{Span{40 * ms, 41 * ms}, FromRenew, "w2", 3})
			s.Told(Token{Span{42 * ms, 43 * ms}, FromWriters, "w1", 1})
			s.View(View{Span: late, Who: "w3", Tail: 4, Claim: 4})
		}, 4, ""},
		{"a claim gets the term of a renewal", func(s *Stream) {
			s.Told(Token{Span{40 * ms, 60 * ms}, FromRenew, "w2", 3})
			s.View(View{Span: late, Who: "w3", Tail: 4, Claim: 3})
		}, 4, "term 3 has two writers: w2 (RENEW at 60ms), and w3 (CLAIM at 51ms)"},
		{"a claim stays below a term that a view has shown", func(s *Stream) {
			s.Told(Token{Span{40 * ms, 41 * ms}, FromWriters, "w2", 4})
			s.View(View{Span: late, Who: "w3", Tail: 4, Claim: 3})
		}, 4, "term 3 of w3 (CLAIM at 51ms) is not above term 4 of w2 (walle.writers at 41ms)"},
		{"the term of a writer falls", func(s *Stream) {
			s.Told(Token{Span{40 * ms, 41 * ms}, FromRenew, "w2", 3})
			s.Told(Token{late, FromRenew, "w2", 2})
		}, 4, "term 2 of w2 (RENEW at 51ms) is below term 3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := good()
			c.spoil(s)
			s.Check(c.tail)
			found := strings.Join(s.Violations(), "\n")
			if (c.want == "") != (found == "") || !strings.Contains(found, c.want) {
				t.Errorf("found %q, want %q", found, c.want)
			}
		})
	}
}

// TestModel fails if porcupine, without the direct checks, accepts a history that no log can
// have.
func TestModel(t *testing.T) {
	for _, c := range []struct {
		name  string
		spoil func(*Stream)
		legal bool
	}{
		{"nothing", func(*Stream) {}, true},
		{"a stale read", func(s *Stream) {
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "r", Tail: 2, Hash: s.hashLocked(2), Recent: true})
		}, false},
		{"a read that may lag", func(s *Stream) {
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "r", Tail: 2, Hash: s.hashLocked(2)})
		}, true},
		{"a read of other bytes", func(s *Stream) {
			s.View(View{Span: Span{8 * ms, 9 * ms}, Who: "r", Tail: 2, Hash: 5, Recent: true})
		}, false},
		{"an append after its successor has claimed", func(s *Stream) {
			s.View(View{Span: Span{40 * ms, 41 * ms}, Who: "w3", Tail: 4, Claim: 3})
			s.Appended(Attempt{Span: Span{50 * ms, 51 * ms}, Who: "w2", Digests: []uint64{15}, First: 5, Term: 2})
		}, false},
		{"an append that happened long after its call", func(s *Stream) {
			s.Appended(Attempt{Span: Span{6 * ms, 7 * ms}, Who: "w2", Digests: []uint64{15}, Outcome: Unknown})
			s.Observe(5, Entry{2, 15}, "r")
			s.View(View{Span: Span{60 * ms, 61 * ms}, Who: "r", Tail: 4, Hash: s.hashLocked(4), Recent: true})
			s.View(View{Span: Span{70 * ms, 71 * ms}, Who: "r", Tail: 5, Hash: s.hashLocked(5), Recent: true})
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := good()
			c.spoil(s)
			s.checkModel(s.operations(s.checkUnique()))
			if found := s.Violations(); (len(found) == 0) != c.legal {
				t.Errorf("found %q", found)
			}
		})
	}
}

// TestWindows fails if a long history is not checked to its end, or if a window does not begin
// where the one before it has ended.
func TestWindows(t *testing.T) {
	const entries = 5 * windowSize
	history := func() *Stream {
		s := &Stream{Name: "s"}
		s.View(View{Span: Span{0, 1}, Who: "w", Claim: 1})
		for i := int64(1); i <= entries; i++ {
			at := time.Duration(10 * i)
			s.Appended(Attempt{Span: Span{at, at + 1}, Who: "w", Digests: []uint64{uint64(i)}, First: i, Term: 1})
			s.View(View{Span: Span{at + 2, at + 3}, Who: "r", Tail: i, Hash: s.hashLocked(i), Recent: true})
		}
		return s
	}
	s := history()
	s.Check(entries)
	if found := s.Violations(); len(found) > 0 {
		t.Fatal(found)
	}
	for _, id := range []int64{1, entries / 2, entries} {
		s := history()
		at := time.Duration(10*id + 4)
		s.View(View{Span: Span{at, at + 1}, Who: "r", Tail: id - 1, Hash: s.hashLocked(id - 1), Recent: true})
		s.checkModel(s.operations(s.checkUnique()))
		if len(s.Violations()) == 0 {
			t.Errorf("a stale read after entry %d is passed over", id)
		}
	}
}
