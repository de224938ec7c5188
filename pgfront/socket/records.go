package socket

import (
	"bytes"
	"sync"
)

// maxRecord limits the data in one TLS record to the size that PostgreSQL sends. libpq makes room for only that much
// before a read. The rest of a larger record stays in OpenSSL, and a driver that then polls the socket, such as
// psycopg, waits for ever.
const maxRecord = 8 << 10

var recordBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// writeTLS sends two records with each system call, so that small records cost no more calls than full ones.
func (c *Conn) writeTLS(p []byte) (written int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	defer c.below.corked.Store(false)
	for first := true; written < len(p) && err == nil; first = !first {
		end := min(written+maxRecord, len(p))
		c.below.corked.Store(first && end < len(p))
		var n int
		n, err = c.tls.Write(p[written:end])
		written += n
	}
	return written, err
}

// Write sends or buffers one TLS record. Package tls never calls it concurrently.
func (t *transport) Write(record []byte) (int, error) {
	corked := t.corked.Load()
	if t.unsent == nil {
		if !corked {
			return t.send(record)
		}
		t.unsent = recordBuffers.Get().(*bytes.Buffer)
	}
	t.unsent.Write(record)
	if corked {
		return len(record), nil
	}
	n, err := t.send(t.unsent.Bytes())
	n = max(0, n-(t.unsent.Len()-len(record)))
	t.unsent.Reset()
	recordBuffers.Put(t.unsent)
	t.unsent = nil
	return n, err
}
