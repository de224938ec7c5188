package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// stats counts what happens in a run.
type stats struct {
	mu        sync.Mutex // guards what follows
	faults    map[string]int
	applied   int // entries
	unknown   int
	settled   int // entries settled by an INSERT with entry_id that did not append them
	reads     int
	leased    int // reads from a program's own memory
	claims    int
	published int            // entries of shared streams, which count as applied too
	conflicts int            // appends that were refused for their version
	consumed  int            // entries that consumers have acknowledged
	worked    int            // entries that workers have acknowledged
	expired   int            // entries that retention has trimmed
	named     int            // statements of clerks
	refused   map[string]int // operation and SQLSTATE
	exits     map[string]int
	recovered map[string][]time.Duration // by kind of fault: time from the fault to the next acknowledged append
	handOvers [3][]time.Duration         // of the relay: time to the next claim, its first read, and its first append
}

func newStats() *stats {
	return &stats{faults: map[string]int{}, refused: map[string]int{}, exits: map[string]int{}, recovered: map[string][]time.Duration{}}
}

// appended counts the entries of an attempt.
func (s *stats) appended(a history.Attempt) {
	s.count(func() {
		switch a.Outcome {
		case history.Applied:
			s.applied += len(a.Digests)
		case history.Unknown:
			s.unknown += len(a.Digests)
		case history.Present, history.Absent:
			s.settled += len(a.Digests)
		}
	})
}

// handedOver records the times of one hand-over.
func (s *stats) handedOver(times ...time.Duration) {
	s.count(func() {
		for i, t := range times {
			s.handOvers[i] = append(s.handOvers[i], t)
		}
	})
}

func (s *stats) struck(kind string) { s.count(func() { s.faults[kind]++ }) }

func (s *stats) count(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// line returns the present counts in one line.
func (s *stats) line() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%d acknowledged, %d unknown, %d settled; refused: %s; %d claims, %d reads, "+
		"%d under a lease, %d by clerks; %d published, %d conflicts, %d consumed, %d by workers, %d expired; exits: %s",
		s.applied, s.unknown, s.settled, counts(s.refused), s.claims, s.reads, s.leased, s.named,
		s.published, s.conflicts, s.consumed, s.worked, s.expired, counts(s.exits))
}

// table returns the summary of the faults.
func (s *stats) table() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b strings.Builder
	fmt.Fprintf(&b, "| fault | struck | writers hit | until the next acknowledged append: median | max |\n|---|---|---|---|---|\n")
	for _, kind := range slices.Sorted(maps.Keys(union(s.faults, s.recovered))) {
		times := slices.Sorted(slices.Values(s.recovered[kind]))
		struck := "" // for what came at once with others
		if n, ok := s.faults[kind]; ok {
			struck = fmt.Sprint(n)
		}
		fmt.Fprintf(&b, "| %s | %s | %d | %s | %s |\n", kind, struck, len(times), quantile(times, 0.5), quantile(times, 1))
	}
	fmt.Fprintf(&b, "\n| %d hand-overs | median | p99 | max |\n|---|---|---|---|\n", len(s.handOvers[0]))
	for i, what := range []string{"the next claim, from when it is asked for and released", "its first read", "its first append"} {
		times := slices.Sorted(slices.Values(s.handOvers[i]))
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", what, quantile(times, 0.5), quantile(times, 0.99), quantile(times, 1))
	}
	return b.String()
}

func union(a map[string]int, b map[string][]time.Duration) map[string]bool {
	keys := map[string]bool{}
	for k := range a {
		keys[k] = true
	}
	for k := range b {
		keys[k] = true
	}
	return keys
}

// quantile of sorted times, for people.
func quantile(times []time.Duration, q float64) string {
	if len(times) == 0 {
		return ""
	}
	t := times[int(q*float64(len(times)-1))]
	if t < 10*time.Millisecond {
		return t.Round(10 * time.Microsecond).String()
	}
	return t.Round(time.Millisecond).String()
}

func counts(m map[string]int) string {
	if len(m) == 0 {
		return "none"
	}
	var list []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		list = append(list, fmt.Sprintf("%s %d", k, m[k]))
	}
	return strings.Join(list, ", ")
}
