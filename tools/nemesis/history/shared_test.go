package history

import (
	"strings"
	"testing"
)

// publish records an attempt, and the entries that the log has for it from this id and version on.
func (s *Stream) publish(a Attempt, id, version int64) {
	s.Appended(a)
	for i, d := range a.Digests {
		s.Observe(id+int64(i), Entry{1, d}, "r")
		s.ObserveRow(id+int64(i), Row{a.Key, version + int64(i)})
	}
}

// goodShared returns a correct record of four entries. Sessions 1 and 2 race for version 1 of a. Session 1
// then pipelines a group for a and an entry for b, gets no answers, and session 3 repeats the group.
func goodShared() *Stream {
	s := &Stream{Name: "s", Shared: true}
	s.publish(Attempt{Span: Span{0, 2 * ms}, Who: "p1", Session: 1, Digests: []uint64{11}, Key: "a", Expected: 1, First: 1, Term: 1, Version: 1}, 1, 1)
	s.Appended(Attempt{Span: Span{0, 3 * ms}, Who: "p2", Session: 2, Digests: []uint64{21}, Key: "a", Expected: 1, Outcome: Absent})
	s.LookedUp(Lookup{Span: Span{0, 3 * ms}, Who: "p2", Row: Row{"a", 1}, Refused: 1})
	group := Attempt{Span: Span{4 * ms, 5 * ms}, Who: "p1", Session: 1, Digests: []uint64{12, 13}, Key: "a", Expected: 2, Outcome: Unknown}
	s.publish(group, 2, 2)
	s.publish(Attempt{Span: Span{4 * ms, 5 * ms}, Who: "p1", Session: 1, Digests: []uint64{14}, Key: "b", Outcome: Unknown}, 4, 1)
	group.Span, group.Session, group.Outcome = Span{6 * ms, 7 * ms}, 3, Present
	s.Appended(group)
	return s
}

// wantViolation demands a violation with this text, or none if it is empty.
func wantViolation(t *testing.T, name string, violations []string, want string) {
	t.Helper()
	if got := strings.Join(violations, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

// TestCheckShared fails if a check of shared streams misses its violation, or reports one in a correct record.
func TestCheckShared(t *testing.T) {
	late, later := Span{50 * ms, 51 * ms}, Span{52 * ms, 53 * ms}
	next := func(span Span, session int64, key string, digest uint64) Attempt {
		return Attempt{Span: span, Who: "p2", Session: session, Key: key, Digests: []uint64{digest}}
	}
	for _, c := range []struct {
		name  string
		spoil func(*Stream)
		want  string
	}{
		{"nothing", func(*Stream) {}, ""},
		{"two sessions share a term", func(s *Stream) {
			a := next(late, 2, "b", 22)
			a.First, a.Term = 5, 1
			s.publish(a, 5, 2)
		}, ""},
		{"a commit is lost", func(s *Stream) { s.Appended(next(late, 2, "b", 22)) }, "it is nowhere"},
		{"a retry is appended again", func(s *Stream) { s.publish(next(late, 3, "b", 14), 5, 2) }, "are the same append"},
		{"the loser of a race is appended", func(s *Stream) {
			s.Observe(5, Entry{1, 21}, "r")
			s.ObserveRow(5, Row{"a", 4})
		}, "entry 5 was reported as not applied"},
		{"a pipeline is reordered", func(s *Stream) {
			s.publish(next(late, 2, "b", 22), 6, 3)
			s.publish(next(late, 2, "b", 23), 5, 2)
		}, "sent entry 5 at 50ms, after entry 6 in the same session"},
		{"concurrent sessions have any order", func(s *Stream) {
			s.publish(next(late, 2, "b", 22), 6, 3)
			s.publish(next(late, 3, "b", 23), 5, 2)
		}, ""},
		{"an append overtakes an acknowledged one", func(s *Stream) {
			s.publish(next(late, 2, "b", 22), 6, 3)
			s.publish(next(later, 3, "b", 23), 5, 2)
		}, "with key b are not linearizable"},
		{"a version is issued twice", func(s *Stream) { s.publish(next(late, 2, "a", 22), 5, 3) }, "version 3 of a, after version 3"},
		{"a version is left out", func(s *Stream) { s.publish(next(late, 2, "a", 22), 5, 5) }, "version 5 of a, after version 3"},
		{"an expected version is ignored", func(s *Stream) {
			a := next(late, 2, "a", 22)
			a.Expected = 2
			s.publish(a, 5, 4)
		}, "p2 gave version 2 of a"},
		{"nodes differ in a version", func(s *Stream) { s.ObserveRow(4, Row{"b", 2}) }, "entry 4 is {b 2}, but was {b 1}"},
		{"the next version is refused", func(s *Stream) {
			s.LookedUp(Lookup{Span: late, Row: Row{"a", 3}, Refused: 4})
		}, "which was the next one"},
		{"a conflict tells an old version", func(s *Stream) {
			s.LookedUp(Lookup{Span: late, Row: Row{"a", 1}, Refused: 1})
		}, "with key a are not linearizable"},
		{"a conflict tells a version that is never committed", func(s *Stream) {
			s.LookedUp(Lookup{Span: late, Row: Row{"a", 4}, Refused: 4})
		}, "with key a are not linearizable"},
		{"a read sees half a group", func(s *Stream) {
			s.LookedUp(Lookup{Span: Span{0, 9 * ms}, Row: Row{"a", 2}})
		}, "with key a are not linearizable"},
	} {
		s := goodShared()
		c.spoil(s)
		s.Check(int64(len(s.entries)))
		wantViolation(t, c.name, s.Violations(), c.want)
	}
}

// TestCheckConsumer fails if a check of consumers misses its violation, or reports one in a correct record.
func TestCheckConsumer(t *testing.T) {
	late := Span{50 * ms, 51 * ms}
	for _, c := range []struct {
		name  string
		spoil func(first, second, third *Turn)
		want  string
	}{
		{"nothing", func(_, _, _ *Turn) {}, ""},
		{"an ACK without an answer is applied", func(_, second, _ *Turn) { second.Next = 9 }, ""},
		{"the first reader skips", func(first, _, _ *Turn) { first.Next = 2 }, "skips entries 1 to 1"},
		{"a standby skips", func(_, second, _ *Turn) { second.Next = 10 }, "skips entries 9 to 9"},
		{"an ACK is lost", func(_, second, _ *Turn) { second.Next = 1 }, "gets entries 1 to 5, which were acknowledged"},
		{"a position was never sent", func(_, second, _ *Turn) { second.Next = 7 }, "are not linearizable"},
		{"a refused ACK is applied", func(_, _, third *Turn) { third.Next = 15 }, "skips entries 13 to 14"},
		{"an old reader is not fenced", func(first, _, _ *Turn) { first.Acks[0].Span = late }, "after c2 had taken over"},
		{"a claim sees a later ACK", func(first, second, _ *Turn) { first.Acks[1].Span, second.Next = late, 9 }, "are not linearizable"},
		{"a term is issued twice", func(_, second, _ *Turn) { second.Term = 1 }, "are not linearizable"},
		{"a later claim has a smaller term", func(_, second, _ *Turn) { second.Span = late }, "c2 claimed term 3 at 50ms, after c3 had term 4"},
	} {
		first := Turn{Span{0, 1 * ms}, "c1", 1, 1, []Ack{{Span{2 * ms, 3 * ms}, 5, Applied}, {Span{4 * ms, 5 * ms}, 8, Unknown}}}
		second := Turn{Span{0, 10 * ms}, "c2", 3, 6, []Ack{{Span{11 * ms, 12 * ms}, 12, Applied}, {Span{21 * ms, 22 * ms}, 14, NotApplied}}}
		third := Turn{Span{13 * ms, 20 * ms}, "c3", 4, 13, nil}
		c.spoil(&first, &second, &third)
		record := &Consumer{Name: "c"}
		for _, turn := range []Turn{third, first, second} {
			record.Took(turn)
		}
		record.Check()
		wantViolation(t, c.name, record.Violations(), c.want)
	}
}
