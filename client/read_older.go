package client

import (
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

// olderNode imitates walle.read() on a connection to release 0.6 or earlier. It checks the position, reads a page into
// memory, and checks again that no trim, recovery or other stream of the name has come in between.
type olderNode struct {
	conn  *conn
	limit int64 // entries that the next page asks for; it follows their size
}

// turnsOutOlder reports whether a call of walle.read() has failed because the node lacks it.
func (c *conn) turnsOutOlder(err error) bool {
	if hasCode(err, "42883", "3F000") {
		c.older = &olderNode{conn: c, limit: 32}
	}
	return c.older != nil
}

func (n *olderNode) read(s stream, req pageRequest, visit func(Entry) error) (page, error) {
	p, err := n.readChecked(s, req)
	if isTrimmed(err) || (req.fromOldest && errors.Is(err, ErrTrimmed)) || hasCode(err, codeNoColumn) {
		return page{}, temporaryError{errors.New(err.Error())} // the next check tells whether the change matters
	}
	if req.at.Stream != 0 {
		err = s.divergedIfGone(err)
	}
	for ; err == nil && len(p.entries) > 0; p.entries = p.entries[1:] {
		err = visit(p.entries[0])
	}
	return p, err
}

func (n *olderNode) readChecked(s stream, req pageRequest) (page, error) {
	at, tail, err := n.check(s, req.cursor)
	if err != nil {
		return page{}, err
	}
	p := page{end: at, tail: tail.Entry}
	if req.waits && at.Entry == tail.Entry {
		return p, n.awaitEntry(s, at.Entry+1)
	}
	if p.schema, err = n.schema(s, at.Stream); err != nil || req.maxBytes == 0 {
		return p, err
	}
	if req.key != nil {
		if p.wanted, err = n.filterOf(p.schema, *req.key); err != nil {
			return page{}, err
		}
	}
	if err := n.fill(&p, s, req, tail); err != nil {
		return page{}, err
	}
	_, _, err = n.check(s, cursor{at: at})
	return p, err
}

// check fails unless the stream continues a cursor. It returns the cursor's full position, and that of the last entry.
func (n *olderNode) check(s stream, c cursor) (at, tail Position, err error) {
	e, err := s.extent(n.conn)
	at = c.at
	if c.fromOldest {
		at = Position{Entry: e.first - 1}
	}
	switch {
	case err != nil:
	case at.Stream != 0 && at.Stream != e.last.Stream:
		err = s.replaced()
	case at.Entry > e.last.Entry:
		err = s.diverged("it ends at entry %d, before the position %d", e.last.Entry, at.Entry)
	case at.Entry+1 < e.first:
		err = fmt.Errorf("%w: stream %q begins at entry %d, and entry %d is needed", ErrTrimmed, string(s), e.first, at.Entry+1)
	case at.Term != 0 && at != e.last:
		err = n.compareTerm(s, at, max(at.Entry, e.first))
	}
	at.Stream = e.last.Stream
	return at, e.last, err
}

// compareTerm compares a position with its own entry or, if that is trimmed, with the next one.
func (n *olderNode) compareTerm(s stream, at Position, id int64) error {
	r, err := n.conn.query("SELECT term FROM "+s.sql()+" WHERE entry_id BETWEEN $1 AND $1", id)
	if err != nil || r.row == nil {
		return err
	}
	if term := bigint(r.row[0]); term < at.Term || (term > at.Term && id == at.Entry) {
		return s.diverged("entry %d has term %d, and the position has term %d", id, term, at.Term)
	}
	return nil
}

func (n *olderNode) awaitEntry(s stream, id int64) error {
	n.conn.wire.SendQuery(&pgproto3.Query{String: fmt.Sprintf("BEGIN; SET LOCAL fetch_timeout = '%v'; "+
		"DECLARE arrival CURSOR FOR SELECT entry_id FROM tail(%s, %d); FETCH 1 FROM arrival; COMMIT", auditEvery, s.literal(), id)})
	_, _, err := n.conn.rows()
	return err
}

func (n *olderNode) schema(s stream, fingerprint int64) (schema, error) {
	r, err := n.conn.query("SELECT key, writers FROM walle.streams WHERE name = $1 AND key IS NOT NULL", s)
	if err != nil && !hasCode(err, codeNoColumn) { // the first releases have no keys
		return schema{}, err
	}
	columns, err := s.columns(n.conn)
	if err != nil || r.row == nil {
		return newSchema(fingerprint, columns, "", false), err
	}
	sc := newSchema(fingerprint, columns, string(r.row[0]), string(r.row[1]) == "any")
	if sc.key < 0 {
		return sc, temporaryError{errors.New("the key was renamed meanwhile")}
	}
	return sc, nil
}

// filterOf lets the node parse a key, so that the filter matches the same entries as a condition in SQL.
func (n *olderNode) filterOf(sc schema, key string) (filter, error) {
	if _, err := sc.keyText(key); err != nil { // the name may have passed to a stream without a key
		return filter{}, err
	}
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)
	keyType, _ := types.TypeForOID(sc.columns[sc.key].DataTypeOID) // pgx knows all types of keys
	r, err := n.conn.query("SELECT $1::"+keyType.Name, key)
	if err != nil {
		return filter{}, err
	}
	return sc.filterOfBinary(r.row[0]), nil
}

// fill reads the entries after p.end, and advances it.
func (n *olderNode) fill(p *page, s stream, req pageRequest, tail Position) error {
	columns, condition, args := "*", "entry_id BETWEEN $1 AND $2", []any{p.end.Entry + 1, min(tail.Entry, req.until)}
	if req.data != "" {
		columns = "entry_id, term, appended_at, " + req.data + " AS data"
	}
	if req.key != nil {
		condition, args = condition+" AND "+columnList(p.schema.columns[p.schema.key:][:1])+" = $3", append(args, *req.key)
	}
	var bytes, count int64
	sql := fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY entry_id LIMIT %d", columns, s.sql(), condition, n.limit)
	err := n.conn.scan(sql, func(e Entry) error {
		if bytes < 4*pageBytes { // the others are read again
			p.entries, bytes, count = append(p.entries, e), bytes+int64(e.size()), count+1
			p.end.Entry, p.end.Term = e.Entry, e.Term
		}
		return nil
	}, args...)
	switch {
	case hasCode(err, codeLost) && count > 0: // the entries before a lost one come first
	case err != nil:
		return err
	case count == n.limit || bytes >= 4*pageBytes:
		n.limit = max(1, min(2*count, pageBytes*count/bytes))
	case req.key != nil && tail.Entry > p.end.Entry: // or a trim would overtake a quiet key
		p.end = tail
	}
	return nil
}
