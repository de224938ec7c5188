package store

import "sync/atomic"

// cachePolicy decides whether a flush leaves its blob files in the page cache. A log that is only written, or read only
// at its end, gains nothing from that, and filling the cache costs more processor time than the rest of the flush.
//
// A flush bypasses the cache if it is large, and little was read from blob files since the previous one. The scrub does
// not count as a reader: on a large disk it runs most of the time. Nor does an uncached scan. No flush bypasses the
// cache while some stream receives many bytes (hotStreams), because a bulk load is often followed by a scan.
type cachePolicy struct {
	hot   *hotStreams
	large int64 // the size from which a flush counts as large, in bytes

	read   atomic.Int64 // bytes of packs from blob files since the last flush began
	bypass atomic.Bool  // for the current flush
}

// writesPerRead is the ratio of bytes written to bytes read above which filling the page cache does not pay.
const writesPerRead = 32

// flushBegins decides whether a flush of the given size bypasses the page cache.
func (p *cachePolicy) flushBegins(bytes int64) {
	unread := p.read.Swap(0)*writesPerRead < bytes
	p.bypass.Store(unread && bytes >= p.large && !p.hot.exist.Load())
}
