package client

import (
	"errors"
	"fmt"
	"time"
)

const (
	pageBytes        = 1 << 20
	firstPageEntries = 32          // before the size of the entries is known
	searchPatience   = time.Minute // a node that has yet to index a stream may be silent for long
)

// pager reads a follower's entries a page at a time, so that it needs no connection while the program works on them.
type pager struct {
	*reader
	key   *any // nil for all entries
	limit int  // entries that the next page asks for
}

func newPager(r *reader, key *any) *pager { return &pager{r, key, firstPageEntries} }

type page struct {
	entries []Entry
	isLast  bool // it has reached the tail
	schema  schema
	wanted  filter
}

// next reads the page after the position, and advances the position to its end.
func (p *pager) next(conn *conn) (page, error) {
	before, err := p.locate(conn)
	if err != nil {
		return page{}, err
	}
	next, err := p.scan(conn, before.last)
	if err == nil {
		err = p.confirm(conn)
	}
	if isTrimmed(err) {
		err = temporaryError{err} // the next attempt sees whether an entry that is needed has gone
	}
	if err != nil {
		return page{}, err
	}
	for i := range next.entries {
		next.entries[i].complete(p.at.Stream, next.schema.versioned)
	}
	p.fromOldest = false
	if !next.isLast {
		p.at = next.entries[len(next.entries)-1].Position
	} else if before.last.Entry > p.at.Entry {
		p.at = before.last
	}
	return next, nil
}

func (p *pager) scan(conn *conn, tail Position) (next page, err error) {
	if next.schema, err = p.stream.schema(conn, tail.Stream); err != nil {
		return page{}, err
	}
	condition, args := "entry_id BETWEEN $1 AND $2", []any{p.at.Entry + 1, tail.Entry}
	if p.key != nil {
		var text string
		if text, next.wanted, err = next.schema.parseKey(conn, *p.key); err != nil {
			return page{}, fmt.Errorf("cannot follow a key of stream %q: %w", string(p.stream), err)
		}
		condition, args = condition+" AND "+columnList(next.schema.columns[next.schema.key:][:1])+" = $3", append(args, text)
		conn.watch(probeAfter, searchPatience)
	}
	bytes := 0
	sql := fmt.Sprintf("SELECT * FROM %s WHERE %s ORDER BY entry_id LIMIT %d", p.stream.sql(), condition, p.limit)
	err = conn.scan(sql, nil, func(e Entry) error {
		if e.Term < p.at.Term {
			return p.wrongTerm(e.Position)
		}
		if bytes < pageBytes { // the others are read again
			next.entries, bytes = append(next.entries, e), bytes+e.size()
		}
		return nil
	}, args...)
	if err != nil {
		return page{}, err
	}
	if next.isLast = len(next.entries) < p.limit && bytes < pageBytes; !next.isLast {
		p.limit = max(1, pageBytes/(bytes/len(next.entries)))
	}
	return next, nil
}

// confirm checks, after a page has been read, that no trim, recovery or other stream of the name has come in between.
func (p *pager) confirm(conn *conn) error {
	began := p.at
	e, err := p.locate(conn)
	switch {
	case err != nil:
		return err
	case p.at != began:
		return temporaryError{errors.New("the oldest entry was trimmed meanwhile")}
	case p.at.Term == 0 || p.at.Entry < e.first:
		return nil
	}
	r, err := conn.query("SELECT max(term) FROM "+p.stream.sql()+" WHERE entry_id BETWEEN $1 AND $1", p.at.Entry)
	if err == nil && r.row[0] != nil && bigint(r.row[0]) != p.at.Term {
		return p.wrongTerm(Position{Entry: p.at.Entry, Term: bigint(r.row[0])})
	}
	return err
}
