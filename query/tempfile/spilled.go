package tempfile

import "fmt"

// Spilled is what a step has put into files. A nil one counts nothing.
type Spilled struct {
	Batches int   // parts that were worked on one after the other; 0 of a sort
	Bytes   int64 // written
}

// Detail says it in PostgreSQL's words, as a detail of EXPLAIN; ok is false if there were no files.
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

// Began counts a part that is worked on next.
func (s *Spilled) Began() {
	if s != nil {
		s.Batches++
	}
}
