// Package writeback writes a large file without leaving a burst of dirty pages. Every sync on the same disk would wait
// behind such a burst, and so would the node's appends.
//
// To test it: go test ./internal/writeback
package writeback

import "os"

// step is how many bytes go to the disk at a time.
const step = 256 << 10

// Writer fills a new file from its start, and has at most two steps on their way to the disk. That does not make them
// durable: the caller still has to sync the file.
type Writer struct {
	File *os.File
	// Uncached drops the pages from the cache once they are written, for a file that is not read soon.
	Uncached bool

	size int64
}

func (w *Writer) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var written int
		written, err = w.File.Write(p[n:min(len(p), n+step-int(w.size%step))])
		n, w.size = n+written, w.size+int64(written)
		if err == nil && w.size%step == 0 {
			err = w.push()
		}
	}
	return n, err
}
