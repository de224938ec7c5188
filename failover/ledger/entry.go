// Package ledger keeps a PostgreSQL database in two streams: its WAL and state in one, and its base backups in
// another. A Ledger reads them, and a Writer appends under the claim.
//
// To test it: SLOW_TESTS=1 go test ./failover/supervisor ./cmd/walle/postgres
package ledger

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/wal"
)

// An entry has this format, with numbers in big-endian order:
//
//	"WPG1" | kind 1 | id of the latest state entry 8 | timeline 4 | end of the WAL 8 | body, compressed with S2
//
// So any entry, together with the state entry that it names, gives the whole state of the database. The pair (timeline,
// end) never decreases, which allows a binary search.
const (
	magic      = "WPG1"
	headerSize = 25
	maxBody    = 512 << 10 // the most bytes of WAL or of a backup in one entry

	kindWAL    = 'w' // the body is the WAL just before the end
	kindState  = 's' // a decide.State in JSON
	kindBackup = 'b' // a piece of a tar file; the numbers are zero
)

// ErrForeign means that a stream holds something else.
var ErrForeign = errors.New("was not written by this version of walle postgres")

type entry struct {
	kind     byte
	state    int64
	timeline wal.Timeline
	end      wal.Position
	body     []byte

	stored client.Entry // set by decode
}

func (e entry) encode() []byte {
	b := append(make([]byte, 0, headerSize+s2.MaxEncodedLen(len(e.body))), magic...)
	b = append(b, e.kind)
	b = binary.BigEndian.AppendUint64(b, uint64(e.state))
	b = binary.BigEndian.AppendUint32(b, uint32(e.timeline))
	b = binary.BigEndian.AppendUint64(b, uint64(e.end))
	//lint:ignore SA1019 S2 is the stored format, and standbys of earlier releases read no other
	return append(b, s2.Encode(b[headerSize:cap(b)], e.body)...)
}

func decode(stream string, stored client.Entry) (entry, error) {
	if b := stored.Data; len(b) > headerSize && string(b[:len(magic)]) == magic {
		if body, err := s2.Decode(nil, b[headerSize:]); err == nil {
			return entry{
				kind:     b[4],
				state:    int64(binary.BigEndian.Uint64(b[5:])),
				timeline: wal.Timeline(binary.BigEndian.Uint32(b[13:])),
				end:      wal.Position(binary.BigEndian.Uint64(b[17:])),
				body:     body,
				stored:   stored,
			}, nil
		}
	}
	return entry{}, foreign(stream, stored.Entry)
}

func foreign(stream string, id int64) error {
	return fmt.Errorf("entry %d of stream %q %w", id, stream, ErrForeign)
}
