package regex

import "sync"

// A workspace is memory that searches reuse, one search at a time. It keeps the caches of recent patterns, keyed by
// their text. A statement thus benefits from the states that earlier statements have built, and an idle statement
// holds no cache.
type workspace struct {
	caches map[string]*cache
	bytes  int // roughly, without the cache that is in use

	starts marks // the positions at which matches start
	tried  marks // the places that the scans for matches have tried
	cuts   marks // where a match may be divided
	rounds marks // the places that the scans for the rounds of a repeat have tried
}

const workspaceBytes = 4 << 20

var workspaces = sync.Pool{New: func() any { return &workspace{caches: map[string]*cache{}} }}

func (p *Pattern) search(host Host, text string, from int) search {
	w := workspaces.Get().(*workspace)
	c := w.caches[p.key]
	if c == nil {
		c = newCache(p)
		w.caches[p.key] = c
	} else {
		w.bytes -= c.keptBytes()
	}
	if w.bytes > workspaceBytes {
		*w = workspace{caches: map[string]*cache{p.key: c}}
	}
	w.tried.reset(from)
	reserved, err := reserve(host, searchBytesPerPlace*p.root.size)
	return search{cache: c, workspace: w, text: text, host: host, reserved: reserved, err: err}
}

// keptBytes is roughly what a cache takes with its tree.
func (c *cache) keptBytes() int { return c.bytes + entryBytes*(8+len(c.key)) }

// close returns the error that has ended the search, if any.
func (s *search) close() error {
	if len(s.text) < workspaceBytes { // after a longer text, the marks are too large to keep
		s.workspace.bytes += s.keptBytes()
		workspaces.Put(s.workspace)
	}
	return s.err
}
