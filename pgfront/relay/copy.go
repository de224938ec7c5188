package relay

import (
	"io"
	"sync"
)

const (
	shortPass = 2 << 10  // the buffer size for a direction that carries little data
	longPass  = 64 << 10 // the buffer size for a direction that carries much data
)

var longBuffers = sync.Pool{New: func() any { return new([longPass]byte) }}

// pass copies bytes between two connections until the source ends. It uses a large buffer only while much data flows,
// so idle sessions stay cheap. While the receiver does not read, pass reads nothing more from the source.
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
