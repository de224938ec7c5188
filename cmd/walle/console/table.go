package console

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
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
	columns  []column
	key      *column // nil if there is none, or the page has no search
	kept     span
	local    bool // it reads the node's own copy
}

// openTable prepares a session to read the stream of a page. The transaction cannot write, and its end undoes whatever
// a condition has done with set_config.
func openTable(ctx context.Context, s *session, q params) (*table, error) {
	t := &table{session: s, relation: relationOf(q.Get("stream")), local: q.Get("local") != ""}
	var err error
	if t.columns, err = listColumns(ctx, s, q.Get("stream")); err != nil {
		return nil, err
	}
	if strings.TrimSpace(q.Get("where")) != "" {
		if t.key, err = keyColumn(ctx, s, q.Get("stream"), t.columns); err != nil {
			return nil, err
		}
	}
	begin := "BEGIN READ ONLY"
	if !t.local {
		begin += "; " + s.setConsistency()
	}
	if err := s.exec(ctx, begin); err != nil {
		return nil, err
	}
	sql := s.note("SELECT coalesce(min(entry_id), 1), coalesce(max(entry_id), 0) FROM " + t.relation)
	return t, s.conn.QueryRow(ctx, sql).Scan(&t.kept.From, &t.kept.To)
}

// search says which entries are wanted, and in which order.
type search struct {
	within      span
	where       string // a condition
	byKey       bool   // the user has given a key, not the condition
	oldestFirst bool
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
	} else if err := checkNoSignal(s.where); err != nil {
		return s, err
	}
	start := strings.TrimSpace(q.Get("start"))
	if start == "" {
		return s, nil
	}
	id, err := strconv.ParseInt(strings.ReplaceAll(start, ",", ""), 10, 64)
	if err != nil {
		id, err = t.entryAt(ctx, start, s.oldestFirst)
	}
	if s.oldestFirst {
		s.within.From = max(s.within.From, id)
	} else {
		s.within.To = min(s.within.To, id)
	}
	return s, err
}

// entryAt returns the first entry since a time, or else the last one until it. The time is a timestamp or an age, such
// as 15m. If there is no such entry, the id is beyond the stream's.
func (t *table) entryAt(ctx context.Context, when string, since bool) (id int64, err error) {
	at := literal(when) + "::timestamptz"
	if age, err := time.ParseDuration(when); err == nil {
		at = fmt.Sprintf("now() - interval '%d milliseconds'", age.Abs().Milliseconds())
	}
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
		sql += " AND (\n  " + s.where + "\n)" // it may end in a comment
	}
	if s.oldestFirst {
		return sql + " ORDER BY entry_id"
	}
	return sql + " ORDER BY entry_id DESC"
}
