package campaign

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// A Report collects what happens in a run. It is safe for concurrent use.
type Report struct {
	began time.Time

	mu       sync.Mutex // guards what follows
	out      io.Writer
	counts   map[string]int
	times    map[string][]time.Duration
	records  []Record
	failures []string // the violations that belong to no workload's record
}

// NewReport starts the clock of a run.
func NewReport(out io.Writer) *Report {
	return &Report{began: time.Now(), out: out, counts: map[string]int{}, times: map[string][]time.Duration{}}
}

// Now returns the time since the start of the run.
func (r *Report) Now() time.Duration { return time.Since(r.began) }

// Say prints a line.
func (r *Report) Say(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "%7.1f  %s\n", r.Now().Seconds(), fmt.Sprintf(format, args...))
}

// Count adds n to a counter, and returns its new value.
func (r *Report) Count(what string, n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[what] += n
	return r.counts[what]
}

// Time adds a sample to a row of the summary.
func (r *Report) Time(what string, d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.times[what] = append(r.times[what], d)
}

// Times returns the samples of a row.
func (r *Report) Times(what string) []time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.times[what])
}

// Fail records a violation.
func (r *Report) Fail(format string, args ...any) {
	failure := fmt.Sprintf(format, args...)
	headline, _, _ := strings.Cut(failure, "\n")
	r.Say("VIOLATION %s", headline)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, failure)
}

// check records an error as a violation, unless it only says that the run was stopped.
func (r *Report) check(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		r.Fail("%v", err)
	}
}

// Violations returns the violations found so far.
func (r *Report) Violations() []string {
	r.mu.Lock()
	found, records := slices.Clone(r.failures), r.records
	r.mu.Unlock()
	for _, record := range records {
		found = append(found, record.Violations()...)
	}
	return found
}

// Failed reports whether there is a violation.
func (r *Report) Failed() bool { return len(r.Violations()) > 0 }

func (r *Report) countsLine() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var list []string
	for _, what := range slices.Sorted(maps.Keys(r.counts)) {
		list = append(list, fmt.Sprintf("%s: %d", what, r.counts[what]))
	}
	return strings.Join(list, ", ")
}

func (r *Report) timesTable() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	table := "| time | samples | median | p99 | max |\n|---|---|---|---|---|\n"
	for _, what := range slices.Sorted(maps.Keys(r.times)) {
		times := slices.Sorted(slices.Values(r.times[what]))
		percentile := func(p int) time.Duration { return times[p*(len(times)-1)/100].Round(100 * time.Microsecond) }
		table += fmt.Sprintf("| %s | %d | %v | %v | %v |\n", what, len(times), percentile(50), percentile(99), percentile(100))
	}
	return table
}

// writeHistory saves the records, after all clients have ended.
func (r *Report) writeHistory(file string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	for _, record := range r.records {
		if record, ok := record.(interface{ Write(io.Writer) error }); ok {
			err = errors.Join(err, record.Write(w))
		}
	}
	return errors.Join(err, w.Flush(), f.Close())
}
