package console

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	streamcmd "github.com/walle-log/walle/cmd/walle/stream"
)

// column is a column of a stream or of a result.
type column struct {
	Name string
	OID  uint32
	Type string
}

// Numeric reports whether the values are numbers. They are aligned right, and are not quoted in exports.
func (c column) Numeric() bool {
	switch c.OID {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.Float4OID, pgtype.Float8OID, pgtype.NumericOID:
		return true
	}
	return false
}

func (c column) textual() bool { return c.OID == pgtype.TextOID || c.OID == pgtype.VarcharOID }

// entryColumns is how many columns every stream begins with: entry_id, term and appended_at.
const entryColumns = 3

func relationOf(stream string) string { return "public." + identifier(stream) }

func listColumns(ctx context.Context, s *session, stream string) ([]column, error) {
	columns, err := selectAll[column](ctx, s, `SELECT attname, atttypid, format_type(atttypid, atttypmod)
FROM pg_attribute WHERE attrelid = `+literal(relationOf(stream))+"::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum")
	if len(columns) > 0 && columns[0].Name != "entry_id" { // a table hides these
		columns = append([]column{{"entry_id", pgtype.Int8OID, "bigint"}, {"term", pgtype.Int8OID, "bigint"},
			{"appended_at", pgtype.TimestamptzOID, "timestamp with time zone"}}, columns...)
	}
	if err == nil && len(columns) <= entryColumns {
		err = errNoStream(stream)
	}
	return columns, err
}

func loadColumns(ctx context.Context, s *session, q params) (any, error) {
	return some(listColumns(ctx, s, q.Get("stream")))
}

// span is a range of entry ids, with both ends. It is empty if From > To.
type span struct{ From, To int64 }

func (s span) empty() bool { return s.From > s.To }

// table is a stream whose entries a session reads.
type table struct {
	session  *session
	relation string // quoted
	oid      uint32 // distinguishes the stream from an earlier one with the same name
	columns  []column
	key      *column // nil if there is none, or the page has no search
	kept     span
	local    bool // the session reads the node's own copy
	decodes  bool // the stream holds a service's bytes, which may be entries of the Go client's Replicate
}

// openTable prepares a session to read the stream of a page. The transaction cannot write, and its end undoes whatever
// a condition has done with set_config.
func openTable(ctx context.Context, s *session, q params) (*table, error) {
	t := &table{session: s, relation: relationOf(q.Get("stream")), local: q.Get("local") != ""}
	begin := "BEGIN READ ONLY"
	if !t.local {
		begin += "; " + s.setConsistency()
	}
	err := s.exec(ctx, begin)
	if err != nil {
		return nil, err
	}
	if t.columns, err = listColumns(ctx, s, q.Get("stream")); err != nil {
		return nil, err
	}
	if len(t.columns) == entryColumns+1 && t.columns[entryColumns].OID == pgtype.ByteaOID {
		if t.decodes, err = streamcmd.HasService(ctx, s.conn, q.Get("stream")); err != nil {
			return nil, err
		}
	}
	if strings.TrimSpace(q.Get("where")) != "" {
		if t.key, err = keyColumn(ctx, s, q.Get("stream"), t.columns); err != nil {
			return nil, err
		}
	}
	sql := s.note(fmt.Sprintf("SELECT coalesce(min(entry_id), 1), coalesce(max(entry_id), 0), %s::regclass::oid FROM %s",
		literal(t.relation), t.relation))
	return t, s.conn.QueryRow(ctx, sql).Scan(&t.kept.From, &t.kept.To, &t.oid)
}

// locateEmpty positions the span of an empty stream just after its trimmed entries. Otherwise the live tail could not
// tell which entries it has missed. Only a majority can confirm that position.
func (t *table) locateEmpty(ctx context.Context, stream string) error {
	if !t.kept.empty() || t.local || t.session.Lagging {
		return nil
	}
	sql := "SELECT coalesce(max(first_entry_id), 1) FROM walle.streams WHERE name = " + literal(stream)
	err := t.session.conn.QueryRow(ctx, sql).Scan(&t.kept.From)
	t.kept.To = t.kept.From - 1
	return err
}

// search says which entries are wanted, and in which order.
type search struct {
	within      span
	where       string // a condition
	byKey       bool   // where was generated from a key that the user gave
	oldestFirst bool
	until       string // the time at which a search backwards starts, if the user has given one
}

// searchOf reads the parameters start, where and order.
func (t *table) searchOf(ctx context.Context, q params) (search, error) {
	s := search{within: t.kept, where: strings.TrimSpace(q.Get("where")), oldestFirst: q.Get("order") == "oldest"}
	condition, err := t.keyCondition(ctx, s.where)
	if err != nil {
		return s, err
	}
	if condition != "" {
		s.where, s.byKey = condition, true
	} else if err := t.checkCondition(ctx, s.where); err != nil {
		return s, t.hintAtKey(err, s.where)
	}
	start := strings.TrimSpace(q.Get("start"))
	if start == "" {
		return s, nil
	}
	if ago, ok := streamcmd.MaybeAgo(strings.TrimPrefix(start, "-")); ok { // the entries since then, in either order
		s.within.From, err = t.entryAt(ctx, ago, true)
		return s, err
	}
	id, err := strconv.ParseInt(strings.ReplaceAll(start, ",", ""), 10, 64)
	if err != nil {
		if !s.oldestFirst {
			if _, err := time.Parse(time.DateOnly, start); err == nil { // a backward search starts at the end of the day
				start += " 23:59:59.999999"
			}
			s.until = start
		}
		id, err = t.entryAt(ctx, literal(start)+"::timestamptz", s.oldestFirst)
	}
	s.within = s.within.startingAt(id, s.oldestFirst)
	return s, err
}

// checkCondition refuses a text unless it is a single harmless condition. The node parses the text here without the
// parentheses that a search puts around it. A text that passes therefore cannot close those parentheses and change the
// rest of the search's query.
func (t *table) checkCondition(ctx context.Context, text string) error {
	if err := checkNoSignal(text); err != nil || text == "" {
		return err
	}
	_, err := t.session.conn.PgConn().Prepare(ctx, "", "SELECT entry_id FROM "+t.relation+" WHERE "+text, nil)
	return err
}

// entryAt finds an entry by a time, which the parameter at gives as an SQL expression. If since is set, it returns the
// first entry at or after that time. Otherwise it returns the last entry at or before that time. If there is no such
// entry, the id lies outside the stream.
func (t *table) entryAt(ctx context.Context, at string, since bool) (id int64, err error) {
	format, none := "appended_at <= %s ORDER BY entry_id DESC", int64(0)
	if since {
		format, none = "appended_at >= %s ORDER BY entry_id", t.kept.To+1
	}
	sql := fmt.Sprintf("SELECT coalesce((SELECT entry_id FROM %s WHERE "+format+" LIMIT 1), %d)", t.relation, at, none)
	return id, t.session.conn.QueryRow(ctx, t.session.note(sql)).Scan(&id)
}

// query returns the SELECT of a search.
func (t *table) query(targets string, s search) string {
	sql := fmt.Sprintf("SELECT %s\nFROM %s WHERE entry_id <= %d", targets, t.relation, s.within.To)
	if s.within.From > t.kept.From { // a bound at the first entry would be an error after a trim
		sql += fmt.Sprintf(" AND entry_id >= %d", s.within.From)
	}
	if s.where != "" {
		sql += " AND (\n  " + s.where + "\n)" // on its own line, because the condition may end in a comment
	}
	if s.oldestFirst {
		return sql + " ORDER BY entry_id"
	}
	return sql + " ORDER BY entry_id DESC"
}
