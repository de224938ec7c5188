package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// formatVersion is the format that this program writes. Format 1 had a single record, which each run replaced.
const formatVersion = 2

// record describes the cluster as one run saw it. Its catalog is a snapshot of a single moment. Read the comment of
// state.Dump before you add a field.
type record struct {
	Program string // version of the program that wrote it
	state.ClusterDump
	Streams []stream
}

// stream is a stream in a record. The backup has its entries after Base, up to Last.
type stream struct {
	state.StreamDump
	Term replication.Term // the highest term of any claim
	Base position         // the last entry that was trimmed
	Last position
	// Trimmed is the last entry that was trimmed while the run was reading the stream, if that entry is after Base. It
	// is set only for streams with versions or further unique keys.
	Trimmed replication.EntryID `json:",omitempty"`

	Consumers  []consumer            `json:",omitempty"`
	Recoveries []replication.EntryID `json:",omitempty"` // the stream's recovery_points at the end of the run

	Incomplete bool `json:",omitempty"` // the run could not read the stream to its end
	Unread     bool `json:",omitempty"` // no run has read any of it, so Base and Last mean nothing
	Dropped    bool `json:",omitempty"` // only in format 1: it was dropped before the run
}

// position is an entry, and the checksum of everything up to it.
type position struct {
	ID    replication.EntryID
	Chain replication.Chain `json:",string"` // a string, because other JSON parsers round numbers of this size
	At    int64             // appended_at, in µs since 1970; 0 if it is not known
}

func positionOf(e *replication.Entry) position { return position{e.ID, e.Chain, e.AppendedAt} }

func (p position) same(o position) bool { return p.ID == o.ID && p.Chain == o.Chain }

// streamKey identifies a stream. The id alone is not enough, because a cluster that was rolled back issues ids again.
type streamKey struct {
	id      replication.StreamID
	created int64 // µs since 1970
}

func keyOf(d state.StreamDump) streamKey { return streamKey{d.ID, d.Created.UnixMicro()} }

func (s *stream) key() streamKey { return keyOf(s.StreamDump) }

// folder returns the name of the stream's folder, with a slash at its end.
func (k streamKey) folder() string {
	return fmt.Sprintf("%s%d-%x/", streamsPrefix, uint64(k.id), k.created)
}

// byKey indexes the streams that existed at the time of r, which may be nil.
func (r *record) byKey() map[streamKey]*stream {
	index := make(map[streamKey]*stream)
	for i := 0; r != nil && i < len(r.Streams); i++ {
		if s := &r.Streams[i]; !s.Dropped {
			index[s.key()] = s
		}
	}
	return index
}

// sealed is the stored form of a record, with a checksum that detects damage.
type sealed struct {
	Format   int
	Checksum string          `json:",omitempty"` // xxhash64 of Backup
	Backup   json.RawMessage `json:",omitempty"`
}

var (
	errNewer   = errors.New("this program is too old to read it. Use a newer walle")
	errDamaged = errors.New("is damaged")
)

func seal(r *record) ([]byte, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(sealed{formatVersion, checksum(body), body})
}

// unseal verifies and parses the content of a file. It returns a nil record if the file contains only the format
// number.
func unseal(name string, data []byte) (*record, error) {
	var s sealed
	switch err := json.Unmarshal(data, &s); {
	case err != nil:
		return nil, fmt.Errorf("%s %w: %w", name, errDamaged, err)
	case s.Format > formatVersion:
		return nil, fmt.Errorf("%s has format %d: %w", name, s.Format, errNewer)
	case s.Format == formatVersion && s.Backup == nil && name == formatName:
		return nil, nil
	case checksum(s.Backup) != s.Checksum:
		return nil, fmt.Errorf("%s %w: it does not match its checksum", name, errDamaged)
	}
	var r record
	if err := parseStrictly(s.Backup, &r); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &r, nil
}

// parseStrictly refuses unknown fields. A program that skipped them would restore a stream without its new options,
// or prune files that they refer to.
func parseStrictly(data []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(to); err != nil {
		return fmt.Errorf("%w: %w", err, errNewer)
	}
	return nil
}

func checksum(body []byte) string { return fmt.Sprintf("%016x", xxhash.Sum64(bytes.TrimSpace(body))) }

// timeText formats a time as --until takes it.
func timeText(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000000Z") }
