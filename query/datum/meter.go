package datum

// maxGrowth bounds the ratio of a parsed value's memory to the length of its text, for a text without exponents. The
// worst case is [1,1,…], which has a node for every two bytes.
const maxGrowth = 128

// meterStep is how much a value may grow between two checks of the available memory.
const meterStep = 1 << 20

// meter counts the memory of a value while a parser builds it, and stops the parser at the first limit.
type meter struct {
	most    int64
	room    Room // may be nil
	bytes   int64
	checked int64 // the number of bytes at the last check of room
}

// newMeter returns the meter for an input of the given length.
func newMeter(length int, room Room) meter {
	return meter{most: MaxText + maxGrowth*int64(length), room: room}
}

func (m *meter) add(bytes int64) error {
	m.bytes += bytes
	switch {
	case m.bytes > m.most:
		return ErrTooLong()
	case m.room == nil || m.bytes < m.checked+meterStep:
		return nil
	}
	m.checked = m.bytes
	return m.room.Check(m.bytes)
}

// maxQuotedGrowth bounds the ratio of a value's text to its Size, as long as no rows are nested.
const maxQuotedGrowth = 16

// quoting limits the growth of the text of a row or an array while it is printed. Each level of nesting doubles the
// quotes within it, so thirty nested rows would have a text of a gigabyte.
type quoting struct{ excess int64 }

// text returns the text of one field or element. Output functions cannot return an error, so text reports an error by
// panicking: see pgerror.Recover.
func (q *quoting) text(c *Codec, t OID, v Value) string {
	s := c.Text(t, v)
	if v.kind == KindRecord || v.kind == KindArray {
		q.excess += int64(len(s)) - maxQuotedGrowth*v.Size()
		if q.excess > MaxText/4 {
			panic(ErrTooLong())
		}
	}
	return s
}
