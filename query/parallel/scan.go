package parallel

import (
	"context"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/relation"
)

// Config describes one scan.
type Config struct {
	Account    *memory.Account // lends the memory of parts
	Workers    int             // the most workers that the scan may have, in addition to its session
	Columns    []bool          // which of the source's columns the query uses
	Descending bool
	// NewFilter returns a filter that shares nothing with the session or with other filters. If it is nil, workers only
	// read and decode.
	NewFilter func() Filter
}

func (c *Config) usedColumns() (columns []int) {
	for i, used := range c.Columns {
		if used {
			columns = append(columns, i)
		}
	}
	return columns
}

// Filter is the condition of a scan. One goroutine at a time uses it.
type Filter interface {
	// Passing returns the rows that satisfy the condition, in their order. It may reorder rows.
	Passing(ctx context.Context, rows [][]datum.Value) ([][]datum.Value, error)
	Close()
}

// A scan reads firstPause pages by itself before it starts a crew, since many scans end early. The pause doubles with
// each attempt, up to maxPause, so that parts which keep failing cost little.
const (
	firstPause = 4
	maxPause   = 256
)

// Scan returns the rows of its source, and uses workers to read ahead when that pays. Rows that come from a part are
// already filtered, and rows that come straight from the source are not: see Filtered. The session's goroutine owns the
// Scan.
type Scan struct {
	config Config
	source relation.Divisible

	pages, pause int   // how many pages the source has read alone, and must read before the next crew
	crew         *crew // nil while the source reads by itself
	part         *part // the crew's part whose rows are being returned

	buffer relation.BatchBuffer // for the rows of parts
	ready  [][]datum.Value      // rows of part or of the source that have not been returned yet
	row    []datum.Value
}

// NewScan returns a Scan that takes the place of source. Closing the Scan closes source.
func NewScan(source relation.Divisible, c Config) *Scan {
	return &Scan{config: c, source: source, pause: firstPause}
}

// Filtered reports whether the rows of the last Next or Batch have passed the filter. s may be nil.
func (s *Scan) Filtered() bool { return s != nil && s.part != nil && s.part.filter != nil }

// Next implements relation.Rows.
func (s *Scan) Next(ctx context.Context) bool {
	for !s.fill(ctx) {
		if s.nextPart(ctx) {
			continue
		}
		if !s.source.Next(ctx) {
			return false
		}
		s.row = s.source.Row()
		return true
	}
	s.row, s.ready = s.ready[0], s.ready[1:]
	return true
}

// Batch implements relation.Batched.
func (s *Scan) Batch(ctx context.Context, most int) [][]datum.Value {
	s.fill(ctx)
	rows := s.ready[:min(most, len(s.ready))]
	s.ready = s.ready[len(rows):]
	return rows
}

// fill reports whether the current part or page has more rows, and makes some of them ready.
func (s *Scan) fill(ctx context.Context) bool {
	switch width := len(s.config.Columns); {
	case len(s.ready) > 0:
	case s.part == nil:
		s.ready = s.source.Batch(ctx, relation.BatchRows(width))
	default:
		s.ready = s.buffer.Rows(min(s.part.rows-s.part.taken, max(relation.BatchRows(width), 1)), width)
		s.part.take(s.ready)
	}
	return len(s.ready) > 0
}

// nextPart returns false if the source has to read the next page itself.
func (s *Scan) nextPart(ctx context.Context) bool {
	if s.crew == nil && s.pages >= s.pause {
		s.pages, s.pause = 0, min(2*s.pause, maxPause)
		s.crew = startCrew(ctx, &s.config, s.source)
	}
	if s.crew != nil {
		s.part = s.crew.advance(ctx)
	}
	if s.part == nil {
		s.stopCrew()
		s.pages++
	}
	return s.part != nil
}

func (s *Scan) stopCrew() {
	if s.crew != nil {
		s.crew.stop()
		s.crew, s.part, s.buffer = nil, nil, relation.BatchBuffer{}
	}
}

// Skip implements relation.Skipper.
func (s *Scan) Skip(n int64) int64 {
	skipped := min(n, int64(len(s.ready)))
	s.ready = s.ready[skipped:]
	if s.crew != nil {
		return skipped
	}
	return skipped + relation.Skip(s.source, n-skipped)
}

// Row implements relation.Rows.
func (s *Scan) Row() []datum.Value { return s.row }

// Err implements relation.Rows.
func (s *Scan) Err() error { return s.source.Err() }

// Close implements relation.Rows.
func (s *Scan) Close() error {
	s.stopCrew()
	s.ready = nil
	return s.source.Close()
}
