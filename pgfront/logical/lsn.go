package logical

import (
	"fmt"
	"math"

	"github.com/walle-log/walle/replication"
)

// LSN is a position in a stream, as subscribers know it. All its hexadecimal digits except the last form the entry's
// id:
//
//	0/2A0   the beginning and all rows of a transaction whose first entry is 0x2A
//	0/2C2   what pg_current_wal_lsn() returns for a stream whose last entry is 0x2C
//	0/2C8   the commit of a transaction whose last entry is 0x2C
//	0/2CF   its end
type LSN uint64

const (
	perEntry     = 16
	vagueOffset  = 2
	commitOffset = 8
	endOffset    = 15
)

// Origin is the position before all entries, at which a new slot starts.
const Origin LSN = endOffset

// Unreachable is beyond all entries. It stands for the end of a stream that is not known.
const Unreachable LSN = math.MaxInt64

func changeOf(e replication.EntryID) LSN { return LSN(e) * perEntry }
func commitOf(e replication.EntryID) LSN { return changeOf(e) + commitOffset }

// EndOf is the position of a subscriber that has all entries up to e.
func EndOf(e replication.EntryID) LSN { return changeOf(e) + endOffset }

// Vague converts the position of a stream's end to the value that pg_current_wal_lsn() returns. The result can be
// compared with slot positions like the real end. But slots ignore it when a client reports it, because it does not
// say which stream it belongs to (R7).
func (l LSN) Vague() LSN {
	if l <= Origin {
		return l
	}
	return l - l%perEntry + vagueOffset
}

// IsVague reports whether l may come from pg_current_wal_lsn().
func (l LSN) IsVague() bool { return l > Origin && l%perEntry == vagueOffset }

// Entry is the last entry that commits before l; 0 if there is none.
func (l LSN) Entry() replication.EntryID {
	if l <= commitOffset {
		return 0
	}
	return replication.EntryID((l - commitOffset - 1) / perEntry)
}

func (l LSN) String() string { return fmt.Sprintf("%X/%X", uint32(l>>32), uint32(l)) }
