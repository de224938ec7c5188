// Package borrowed makes code fail loudly if it keeps borrowed bytes for too long.
//
// Many readers return bytes that are "valid until the next call", because they reuse a buffer. A caller that keeps
// such bytes goes unnoticed for a long time: the buffer may change only after thousands of rows, and then holds
// another plausible value. So in the race build, memory is overwritten as soon as its loan ends, and is never used
// again. Code that has kept the bytes reads garbage from the second row on, and the race detector reports a reader
// on another goroutine. In other builds, this package does nothing, and costs nothing.
//
// One fault shows only in the normal build: a cache that keeps borrowed bytes as its key. In the race build, the key is
// overwritten with garbage, so the cache merely misses.
//
// To test it: go test -race ./internal/borrowed
package borrowed

// garbage is invalid in UTF-8, and makes implausible lengths and numbers.
const garbage = 0xfd

func overwrite(b []byte) {
	for i := range b {
		b[i] = garbage
	}
}

// Reuse takes the place of buf[:0] for a buffer whose bytes were lent. It ends that loan.
func Reuse(buf []byte) []byte {
	if !Checked || len(buf) == 0 {
		return buf[:0]
	}
	overwrite(buf)
	return make([]byte, 0, cap(buf))
}

// Loan is for a lender that cannot overwrite its buffer, because it lends only a part of that buffer. The zero
// value has lent nothing.
type Loan struct{ lent []byte }

// Lend ends the previous loan, and returns the bytes of b for the next one.
func (l *Loan) Lend(b []byte) []byte {
	if !Checked {
		return b
	}
	l.End()
	l.lent = append(b[:0:0], b...)
	return l.lent
}

// End ends the loan, if there is one.
func (l *Loan) End() {
	if Checked {
		overwrite(l.lent)
		l.lent = nil
	}
}
