package logical

// Many clients confirm, or store, a message's position plus its length. In PostgreSQL such a sum stays near the
// message. Here 16 bytes are a whole entry, so at face value it would pass entries that the client has not received.
//
// So a sum must not look like a position that means a later entry (R5). The last digit tells them apart:
//
//	0, 8, F                            a position: the row of an entry, its commit, its end
//	an end plus its commit's length    that end; with pgoutput the digit is 9
//	any other                          the sum of some other message. It does not say which entry was reached
//
// A row whose sum would be of the first two kinds is sent at a slightly later position. A commit is not,
// because clients store its position and stop at it. With pgoutput that is enough. The commit of test_decoding varies
// in length, and at some lengths its sum cannot be told from a later position.

// commitLengthMax is at least the length of any plugin's commit message.
const commitLengthMax = 64

// isExact reports whether l says which entries a subscriber has.
func (l LSN) isExact() bool {
	digit := l % perEntry
	return l <= Origin || digit == 0 || digit == commitOffset || digit == endOffset
}

// resolve returns the end of a transaction if l is the sum of its commit message, and otherwise l.
func resolve(p Plugin, l LSN) LSN {
	if l.isExact() {
		return l
	}
	for e := l.Entry(); e > 0 && EndOf(e)+commitLengthMax >= l; e-- {
		if EndOf(e)+LSN(p.commitLength(e)) == l {
			return EndOf(e)
		}
	}
	return l
}

// shift returns the position at which to send a message that belongs at another. That is still before the commit.
func shift(p Plugin, at LSN, length int) LSN {
	if at%perEntry == endOffset {
		return at
	}
	for ; ; at++ {
		if sum := resolve(p, at+LSN(length)); !sum.isExact() || sum.Entry() <= at.Entry() {
			return at
		}
	}
}

// Asked returns the position that a subscriber asks for; 0 if it leaves that to the slot.
func (c Start) Asked(p Plugin) LSN {
	if c.From == Unreachable {
		return 0
	}
	return resolve(p, c.From)
}
