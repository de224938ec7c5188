package tempfile

import "fmt"

// Spilled counts what a step has written to temporary files. A nil Spilled counts nothing.
type Spilled struct {
	Batches int   // the number of partitions that were processed; 0 for a sort
	Bytes   int64 // written
}

// Detail returns the line that EXPLAIN shows, in PostgreSQL's words. ok is false if nothing was spilled.
func (s *Spilled) Detail() (name, text string, ok bool) {
	switch {
	case s.Bytes == 0:
		return "", "", false
	case s.Batches == 0:
		return "Sort Method", fmt.Sprintf("external merge  Disk: %dkB", s.Bytes>>10), true
	}
	return "Batches", fmt.Sprintf("%d  Disk Usage: %dkB", s.Batches, s.Bytes>>10), true
}

func (s *Spilled) wrote(bytes int64) {
	if s != nil {
		s.Bytes += bytes
	}
}

// Began counts the start of another batch.
func (s *Spilled) Began() {
	if s != nil {
		s.Batches++
	}
}
