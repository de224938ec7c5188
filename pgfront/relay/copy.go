package relay

import (
	"io"
	"sync"
)

const (
	shortPass = 2 << 10  // buffer of a direction in which little is sent
	longPass  = 64 << 10 // buffer of a direction in which much is sent
)

var longBuffers = sync.Pool{New: func() any { return new([longPass]byte) }}

// pass copies bytes from one connection to the other until from ends. A session that is idle, or sends short
// statements, does not keep a large buffer. While a side does not read, nothing more is read from the other.
func pass(to io.Writer, from io.Reader) error {
	short := make([]byte, shortPass)
	buf := short
	var long *[longPass]byte
	defer func() {
		if long != nil {
			longBuffers.Put(long)
		}
	}()
	for {
		n, err := from.Read(buf)
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				return err
			}
		}
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case long == nil && n == len(buf):
			long = longBuffers.Get().(*[longPass]byte)
			buf = long[:]
		case long != nil && n < shortPass:
			longBuffers.Put(long)
			long, buf = nil, short
		}
	}
}
