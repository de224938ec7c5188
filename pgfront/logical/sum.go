package logical

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// Many clients confirm, or store, a message's position plus its length. This file calls that value the message's sum.
// In PostgreSQL the sum stays near the message. Here the positions of consecutive entries are only 16 apart, so a sum
// taken at face value would confirm entries that the client has not received. Other clients add 1 to a position. So
// each message is sent at a position whose sum cannot be mistaken for an exact position, or for one plus 1 (R5):
//
//	last digit
//	0, 1, 8, F   exact: a row, a commit, an end, or one beyond a row or an end
//	9, A, 3      with pgoutput: its commit message, one beyond that, and its sum. All three count as the end
//	4, 6         a row that is sent late, since its sum would otherwise be one of the above
//	2            vague, and counts for nothing: pg_current_wal_lsn(), a sum, or a row that no other digit suits
//	any other    a sum. It does not say which entry was reached, unless it is that of a commit of test_decoding
//
// If pgoutput's commit message were sent at the transaction's end position, its sum would be the commit position of a
// later entry plus 1. The clients that add 1 report that same value for the later entry, and nothing that a client
// sends tells the two cases apart.
//
// If a row's length is a multiple of 16, its sum has the same last digit as its position. So such a row is sent at a
// vague position.
//
// The commit message of test_decoding is sent at the transaction's end position, because the message has no field for
// that position. But if the message has 16 bytes or more, as with include-timestamp, its sum may mean a later entry.
// Then it is sent at a spare position, which counts as the end. The spare positions end in 9 and A for an even entry,
// and in C and D for an odd one. They alternate so that adding 16 or 48 bytes to a spare position does not give the
// spare position of another entry.

// commitLengthMax is at least the length of any plugin's commit message.
const commitLengthMax = 64

// isExact reports whether l identifies exactly which entries a subscriber has.
func (l LSN) isExact() bool {
	digit := l % perEntry
	return l <= Origin || digit <= 1 || digit == commitOffset || digit == endOffset
}

func (l LSN) isLate() bool { return !l.isExact() && (l%perEntry == 4 || l%perEntry == 6) }
func (l LSN) isSum() bool  { return !l.isExact() && !l.isLate() }

// resolve returns the end of a transaction if l comes from its commit message, and otherwise l.
func resolve(p Plugin, l LSN) LSN {
	if l.isExact() || l.IsVague() {
		return l
	}
	for e := l.Entry(); e > 0 && EndOf(e)+commitLengthMax >= l; e-- {
		if at, length := p.commitSpan(e); l == at || l == at+1 || l == at+length {
			return EndOf(e)
		}
	}
	if e := l.Entry(); slices.Contains(spare(p, e), l-changeOf(e)) {
		return EndOf(e)
	}
	return l
}

var spareDigits = [2][]LSN{{0x9, 0xA}, {0xC, 0xD}}

// spare returns the two last digits that are spare for an entry's commit message, or nil if the message needs no
// spare position.
func spare(p Plugin, e replication.EntryID) []LSN {
	if at, length := p.commitSpan(e); length < perEntry || !(at + length).isExact() {
		return nil
	}
	return spareDigits[e%2]
}

// shift returns the position at which to send a message, given the message's natural position. Both positions refer to
// the same entry.
func shift(p Plugin, at LSN, length int) (sent LSN) {
	e := at.Entry()
	if at%perEntry == endOffset {
		if digits := spare(p, e); digits != nil {
			return changeOf(e) + digits[0]
		}
		sent, _ = p.commitSpan(e)
		return sent
	}
	for _, try := range [...]LSN{at, at + 1, at + 4, at + 6} {
		if sum := resolve(p, try+LSN(length)); sum.isSum() || sum.Entry() <= e {
			return try
		}
	}
	return at + vagueOffset
}

// Asked returns the position that a subscriber asks for. It returns 0 if the subscriber lets the slot choose.
func (c Start) Asked(p Plugin) LSN {
	if c.From == Unreachable || c.From == Unreachable.Vague() {
		return 0
	}
	return resolve(p, c.From)
}
