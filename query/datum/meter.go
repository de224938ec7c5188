package datum

// maxGrowth is how many times larger than its text a value can be without exponents: [1,1,…] has a node for two bytes.
const maxGrowth = 128

// meterStep is how far a value may grow between two questions for memory.
const meterStep = 1 << 20

// meter counts the memory of a value while a parser builds it, and stops the parser at the first limit.
type meter struct {
	most    int64
	room    Room // may be nil
	bytes   int64
	checked int64 // bytes, when room was last asked
}

// newMeter returns the meter for an input of a length.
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

// maxQuotedGrowth is how many times larger than its Size the text of a value can be unless rows are nested.
const maxQuotedGrowth = 16

// quoting watches the text of a row or an array while it is printed. Each level of nesting doubles the quotes within
// it, so thirty nested rows have a text of a gigabyte.
type quoting struct{ excess int64 }

// text returns the text of a part. Output functions have no errors, so it panics with one: see pgerror.Recover.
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
