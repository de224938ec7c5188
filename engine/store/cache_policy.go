package store

import "sync/atomic"

// cachePolicy decides whether a flush leaves its blob files in the page cache. A log that is only written, or read only
// at its end, gains nothing from that, and filling the cache costs more processor time than the rest of the flush.
//
// A flush bypasses the cache if it is large, and little was read from blob files since the previous one. The scrub
// does not count as a reader: on a large disk it runs most of the time. Nor does an uncached scan. The files of hot
// streams are always cached, because a bulk load is often followed by a scan.
type cachePolicy struct {
	hot   *hotStreams
	large int64 // bytes

	read   atomic.Int64 // bytes of packs from blob files since the last flush began
	bypass atomic.Bool  // for the current flush
}

// writesPerRead is how many bytes may be written for each one read, before the cache is not worth filling.
const writesPerRead = 32

// flushBegins decides for a flush of so many bytes.
func (p *cachePolicy) flushBegins(bytes int64) {
	unread := p.read.Swap(0)*writesPerRead < bytes
	p.bypass.Store(unread && bytes >= p.large && !p.hot.exist.Load())
}
