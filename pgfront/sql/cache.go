package sql

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Cache holds the parsed statements of recently used texts, so that a statement that is sent again costs only a
// look-up. Errors and statements with secrets are not cached. A Cache is safe for concurrent use.
type Cache struct {
	limits  CacheLimits
	grammar []Syntax
	mu      sync.RWMutex // guards what follows
	byText  map[cacheKey]*cached
	ring    []*cached // every entry, in the order in which the clock hand visits them
	hand    int
	bytes   int
}

// CacheLimits bound a Cache. A text that would take more than an eighth of
// Bytes is never kept: it is bulk data rather than a statement.
type CacheLimits struct {
	Entries int // the maximum number of texts
	Bytes   int // estimated bytes of the texts and their statements
}

// cached is a cache entry. Eviction uses the CLOCK algorithm: a look-up sets the flag "used", and the clock hand clears
// the flag in passing. The hand evicts the first entry whose flag is already clear. That flag is the only field that
// changes without the lock.
type cached struct {
	key        cacheKey
	statements []Statement // set if the key is a query
	template   *template   // set if the key is a shape
	index      int         // the entry's index in Cache.ring
	used       atomic.Bool
}

// cacheKey is the text of a query, or the shape that many queries share: see shapeOf.
type cacheKey struct {
	text  string
	shape bool
}

// NewCache makes an empty cache. With zero limits, the cache keeps nothing. The grammar has the same meaning as for
// Parse.
func NewCache(limits CacheLimits, grammar ...Syntax) *Cache {
	return &Cache{limits: limits, grammar: grammar, byText: make(map[cacheKey]*cached)}
}

// Parse is like the function Parse, but caches the result.
func (c *Cache) Parse(query string) ([]Statement, error) { return c.ParseAdmitted(query, nil) }

// ParseAdmitted is like Parse, but calls admit before each step that needs memory.
func (c *Cache) ParseAdmitted(query string, admit Admit) ([]Statement, error) {
	if e := c.find(cacheKey{text: query}); e != nil {
		return e.statements, nil
	}
	statements, err := c.parseByShape(query, admit)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(statements, hasSecret) {
		c.keep(&cached{key: cacheKey{text: query}, statements: statements})
	}
	return statements, nil
}

// parseByShape is like Parse, but reuses the tree of an earlier query of the same shape.
func (c *Cache) parseByShape(query string, admit Admit) ([]Statement, error) {
	shape, integers := shapeOf(query)
	if integers == nil {
		return parseAdmitted(query, c.grammar, admit)
	}
	key := cacheKey{text: shape, shape: true}
	if e := c.find(key); e != nil {
		if s, ok := e.template.maybeFill(query); ok {
			return []Statement{s}, nil
		}
	}
	statements, err := parseAdmitted(query, c.grammar, admit)
	if len(statements) == 1 {
		if s, ok := statements[0].(*Select); ok && !s.isSecret() {
			c.keep(&cached{key: key, template: &template{integers: integers, model: *s}})
		}
	}
	return statements, err
}

// ParseOne is like Parse for a prepared statement: see Only.
func (c *Cache) ParseOne(query string) (Statement, error) {
	statements, err := c.Parse(query)
	if err != nil {
		return nil, err
	}
	return Only(query, statements)
}

// Only returns the single statement of a query that is being prepared, or *Empty if the query has no statement.
func Only(query string, statements []Statement) (Statement, error) {
	switch len(statements) {
	case 0:
		return &Empty{Source{query: query}}, nil
	case 1:
		return statements[0], nil
	}
	return nil, &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "cannot insert multiple commands into a prepared statement"}
}

func (c *Cache) find(key cacheKey) *cached {
	c.mu.RLock()
	e := c.byText[key]
	c.mu.RUnlock()
	if e != nil && !e.used.Load() {
		e.used.Store(true)
	}
	return e
}

func (c *Cache) keep(e *cached) {
	size := sizeOf(e.key.text)
	if c.limits.Entries < 1 || size > c.limits.Bytes/8 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byText[e.key] != nil {
		return // another goroutine has added the entry first
	}
	for len(c.ring) >= c.limits.Entries || c.bytes+size > c.limits.Bytes {
		c.drop(c.victim())
	}
	e.index = len(c.ring)
	c.ring = append(c.ring, e)
	c.byText[e.key] = e
	c.bytes += size
}

// victim advances the clock hand to an entry that was not used since the hand last passed it, and returns that entry.
func (c *Cache) victim() *cached {
	for {
		c.hand = (c.hand + 1) % len(c.ring)
		if e := c.ring[c.hand]; !e.used.Swap(false) {
			return e
		}
	}
}

// drop removes e, and moves the ring's last entry into its slot.
func (c *Cache) drop(e *cached) {
	last := len(c.ring) - 1
	c.ring[e.index] = c.ring[last]
	c.ring[e.index].index = e.index
	c.ring[last] = nil
	c.ring = c.ring[:last]
	delete(c.byText, e.key)
	c.bytes -= sizeOf(e.key.text)
}

// sizeOf estimates the memory of a text and its statements. The trees of typical statements take 50 to 90 bytes for
// each byte of text.
func sizeOf(query string) int { return 512 + 64*len(query) }
