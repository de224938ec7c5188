// Package wal knows PostgreSQL's write-ahead log: positions, timelines, segment files, and where records end. It
// reads only the headers of records, so it is the same for all supported versions.
//
// To test it: go test ./failover/wal
package wal

import "fmt"

// Position is a byte offset in the WAL, which PostgreSQL calls an LSN.
type Position uint64

// ParsePosition parses PostgreSQL's notation, such as 16/B374D848.
func ParsePosition(text string) (Position, error) {
	var high, low uint32
	if _, err := fmt.Sscanf(text, "%X/%X", &high, &low); err != nil {
		return 0, fmt.Errorf("%q is not a position in the WAL", text)
	}
	return Position(high)<<32 | Position(low), nil
}

func (p Position) String() string { return fmt.Sprintf("%X/%X", uint32(p>>32), uint32(p)) }

// MarshalText returns PostgreSQL's notation.
func (p Position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses the text as ParsePosition does.
func (p *Position) UnmarshalText(text []byte) (err error) {
	*p, err = ParsePosition(string(text))
	return err
}

// Behind returns how many bytes p is behind other, or zero.
func (p Position) Behind(other Position) int64 { return int64(other - min(p, other)) }

// SegmentSize is the size of a database's WAL files in bytes.
type SegmentSize uint64

// Start returns the beginning of the segment that contains p.
func (s SegmentSize) Start(p Position) Position { return p - p%Position(s) }

// RoundUp returns the first beginning of a segment at or after p.
func (s SegmentSize) RoundUp(p Position) Position { return s.Start(p + Position(s) - 1) }

// File returns the name of the segment that contains p.
func (s SegmentSize) File(t Timeline, p Position) string {
	return fmt.Sprintf("%08X%08X%08X", t, uint32(p>>32), uint32(p)/uint32(s))
}
