package wal

import (
	"errors"
	"io"
)

// Past is what the records of a timeline show of the servers that wrote them.
type Past struct {
	// Restarted means that a commit follows a shutdown checkpoint. A server that starts as a primary, even in single-user
	// mode, finds or writes such a checkpoint first. A promotion writes none.
	Restarted bool
	// Recycled is the position before which the timeline's records are gone, or zero.
	Recycled Position
}

// ScanBack follows the records of a timeline backwards, starting with the record at the given position. The parameter
// source works as in Scan.
func ScanBack(source io.ReaderAt, size SegmentSize, timeline Branch, last Position) (Past, error) {
	s := &scanner{source: source, size: size}
	committed := false
	for at := last; at > 0 && at >= timeline.Begin; {
		s.at = at
		h, err := s.header()
		switch {
		case errors.Is(err, io.EOF), err == nil && h.previous() >= at:
			return Past{Recycled: size.RoundUp(at)}, nil
		case err != nil:
			return Past{}, err
		case committed && h.isControl(infoShutdown):
			return Past{Restarted: true}, nil
		}
		committed, at = committed || h.isCommit(), h.previous()
	}
	return Past{}, nil
}
