package outbox

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/quote"
)

// Rows are relayed in the order of their ids, so a later row must have a greater id. That holds if:
//
//  1. PostgreSQL refuses ids from clients: the column is GENERATED ALWAYS.
//  2. The sequence ascends, in all sessions together and across a crash.
//  3. Nobody has set the sequence back, or forced an id with COPY or OVERRIDING SYSTEM VALUE. The catalog does not show
//     these, so the relay looks for their traces: a stray id, which the sequence has not issued, or a repeated one.

// identityFrom finds the identity columns of table $1 that refuse ids from clients, with their sequences.
const identityFrom = `
FROM (SELECT * FROM pg_attribute WHERE attrelid = to_regclass($1) AND attidentity = 'a' AND NOT attisdropped OFFSET 0) AS a
JOIN pg_sequence ON seqrelid = pg_get_serial_sequence($1, attname)::regclass JOIN pg_class c ON c.oid = seqrelid`

// idQuery does not need a unique index, which a partitioned table rarely allows.
const idQuery = `
SELECT attname, seqrelid, pg_get_serial_sequence($1, attname), seqmin, has_sequence_privilege(seqrelid, 'SELECT'),
	seqcache > 1, seqincrement < 0, seqcycle OR relpersistence <> 'p',
	EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indkey[0] = attnum
		AND pg_index_column_has_property(indexrelid, 1, 'orderable') AND indisvalid AND indpred IS NULL) AS indexed` +
	identityFrom + " ORDER BY indexed DESC, attnum LIMIT 1"

// stillOrdered is true while rules 1 and 2 hold for table $1 and sequence $2.
const stillOrdered = "EXISTS (SELECT" + identityFrom +
	" WHERE seqrelid = $2 AND seqcache = 1 AND seqincrement > 0 AND NOT seqcycle AND relpersistence = 'p')"

// A sequence issues the table's ids.
type sequence struct {
	oid    uint32
	name   string // quoted for SQL
	lowest int64
}

// findID finds the column that orders the rows, and checks rules 1 and 2.
func (s *shape) findID(ctx context.Context, conn *pgx.Conn) error {
	var readable, cached, descends, restarts, indexed bool
	err := conn.QueryRow(ctx, idQuery, s.name).
		Scan(&s.id, &s.sequence.oid, &s.sequence.name, &s.sequence.lowest, &readable, &cached, &descends, &restarts, &indexed)
	unordered := fmt.Sprintf("sequence %s can give a later row of table %s a lower id", s.sequence.name, s.name)
	repair := fmt.Sprintf("ALTER SEQUENCE %s CACHE 1 INCREMENT 1 NO MAXVALUE NO CYCLE; ALTER SEQUENCE %[1]s SET LOGGED; ", s.sequence.name)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return s.errNoIdentity(ctx, conn)
	case err != nil:
		return err
	case !indexed:
		return &problem{text: fmt.Sprintf("column %q of table %s must be indexed", s.id, s.name),
			hint: fmt.Sprintf("In PostgreSQL, run: CREATE INDEX ON %s (%s)", s.name, quote.Name(s.id))}
	case cached:
		return &problem{text: unordered, detail: "It has a CACHE. " + aboutTransactions, hint: s.hint(repair + s.renumber(byTransaction(s.id)))}
	case descends:
		return &problem{text: unordered, detail: "It descends.", hint: s.hint(repair + s.renumber(quote.Name(s.id)+" DESC"))}
	case restarts:
		olderFirst := fmt.Sprintf("%s <= (SELECT last_value - (NOT is_called)::int FROM %s), %[1]s", quote.Name(s.id), s.sequence.name)
		return &problem{text: unordered, detail: "It cycles, or is unlogged.", hint: s.hint(repair + s.renumber(olderFirst))}
	case !readable:
		return &problem{text: fmt.Sprintf("role %s may not read sequence %s, to check the ids of table %s", s.role, s.sequence.name, s.name),
			hint: fmt.Sprintf("In PostgreSQL, run: GRANT SELECT ON %s TO %s", s.sequence.name, s.role)}
	}
	return nil
}

// strayQuery returns the recorded stray id, and the lowest one that waits. A sequence ignores snapshots, so it is never
// behind a visible row that it has numbered.
const strayQuery = `SELECT stray_id, least(
	(SELECT min(t.%[1]s) FROM %[2]s t WHERE t.%[1]s > (SELECT last_value - (NOT is_called)::int FROM %[3]s)),
	(SELECT min(t.%[1]s) FROM %[2]s t WHERE t.%[1]s < (SELECT $1::bigint)),
	(SELECT min(t.%[1]s) FROM %[2]s t WHERE t.%[1]s = s.stray_id))::bigint FROM %[4]s s`

// checkIDs checks rule 3, in the transaction that has read a batch. It records a stray id in the state table. Otherwise
// the sequence would pass that id, and a restarted relay would go on in the wrong order.
func (t *table) checkIDs(ctx context.Context, rows []byte) error {
	var recorded, stray *int64
	sql := fmt.Sprintf(strayQuery, quote.Delimited(t.id), t.name, t.sequence.name, t.state)
	if err := t.conn.QueryRow(ctx, sql, t.sequence.lowest).Scan(&recorded, &stray); err != nil {
		return err
	}
	if recorded != nil || stray != nil {
		if _, err := t.conn.Exec(ctx, "UPDATE "+t.state+" SET stray_id = $1", stray); err != nil {
			return err
		}
	}
	const cause = "A client has chosen it, or the sequence was set back. " + aboutTransactions
	if stray != nil {
		if err := t.commit(ctx); err != nil {
			return err
		}
		return &problem{text: fmt.Sprintf("id %d of table %s is out of step with sequence %s", *stray, t.name, t.sequence.name),
			detail: fmt.Sprintf("%s If the sequence was set back below all waiting rows, that is: ORDER BY %s < %d, %[2]s", cause, quote.Name(t.id), *stray),
			hint:   t.hint(t.renumber(byTransaction(t.id)))}
	}
	if id := repeatedID(rows); id != "" {
		return &problem{text: fmt.Sprintf("table %s has id %s twice", t.name, id), detail: cause, hint: t.hint(t.renumber(byTransaction(t.id)))}
	}
	return nil
}

// byTransaction is the best order that is left when the ids have none. The places of rows are worse: VACUUM frees earlier
// ones, and a dump or a subscription then copies the rows in that order, with one statement.
func byTransaction(id string) string { return "age(xmin) DESC, cmin::text::bigint, " + quote.Name(id) }

const aboutTransactions = "The hint numbers the waiting rows by the first writes of their transactions, " +
	"which can misplace those of overlapping transactions and of savepoints. If you know the exact order, change its ORDER BY."

// serialQuery finds a column of table $1 whose default keeps rule 2. With larger steps, each process of Hibernate or
// Entity Framework reserves a block of ids.
const serialQuery = `SELECT attname, pg_get_serial_sequence($1, attname)
FROM (SELECT * FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped OFFSET 0) AS a
JOIN pg_sequence ON seqrelid = pg_get_serial_sequence($1, attname)::regclass
WHERE seqcache = 1 AND seqincrement = 1 AND NOT seqcycle ORDER BY attnum LIMIT 1`

// presentOrder returns and explains the best order for a table that breaks rule 1.
func (s shape) presentOrder(ctx context.Context, conn *pgx.Conn) (order, about string, err error) {
	var id, sequence string
	if err = conn.QueryRow(ctx, serialQuery, s.name).Scan(&id, &sequence); errors.Is(err, pgx.ErrNoRows) {
		return byTransaction("ctid"), aboutTransactions, nil
	}
	order = fmt.Sprintf("CASE WHEN (SELECT max(%s) FROM %s) <= (SELECT last_value FROM %s) THEN %[1]s END, %[4]s",
		quote.Name(id), s.name, sequence, byTransaction(id))
	return order, fmt.Sprintf("The hint numbers the waiting rows by column %q, or by their transactions if it is ahead of its sequence. "+
		"If you know a better order, change its ORDER BY.", id), err
}

// errNoIdentity asks for a new column, so clients that write the present id keep working. Before release 17, PostgreSQL
// cannot add an identity column to a partitioned table in one step.
func (s shape) errNoIdentity(ctx context.Context, conn *pgx.Conn) error {
	order, about, err := s.presentOrder(ctx, conn)
	if err != nil {
		return err
	}
	s.id = "outbox_id"
	for _, taken := findColumn(s.columns, s.id); taken; _, taken = findColumn(s.columns, s.id) {
		s.id += "_"
	}
	add := fmt.Sprintf("ALTER TABLE %s ADD %s bigint NOT NULL DEFAULT 0; ALTER TABLE %[1]s ALTER %[2]s DROP DEFAULT; "+
		"ALTER TABLE %[1]s ALTER %[2]s ADD GENERATED ALWAYS AS IDENTITY; CREATE INDEX ON %[1]s (%[2]s); ", s.name, s.id)
	grant := fmt.Sprintf("EXECUTE 'GRANT SELECT ON ' || seq || %s; ", literal(" TO "+s.role))
	return &problem{text: fmt.Sprintf("table %s has no identity column that is GENERATED ALWAYS", s.name),
		detail: "In any other column, clients can choose ids, and so reorder the rows. " + about,
		hint:   s.hint(add + s.renumber(order) + grant)}
}

// renumber returns statements for hint, which give the waiting rows new ids above all present ones. The loop's query is
// sorted before the sequence moves.
func (s shape) renumber(order string) string {
	return fmt.Sprintf("seq := pg_get_serial_sequence(%s, %s); top := (SELECT max(%s) FROM %s); "+
		"FOR r IN SELECT tableoid, ctid FROM %[4]s t ORDER BY %[5]s LOOP "+
		"IF nextval(seq) < top THEN PERFORM setval(seq, top); END IF; "+
		"UPDATE %[4]s t SET %[3]s = DEFAULT WHERE tableoid = r.tableoid AND ctid = r.ctid; END LOOP; ",
		literal(s.name), literal(s.id), quote.Name(s.id), s.name, order)
}

// hint asks to run statements atomically, while no client uses the table.
func (s shape) hint(statements string) string {
	body := fmt.Sprintf("#variable_conflict use_column DECLARE seq text; top bigint; r record; BEGIN LOCK %s; %sEND", s.name, statements)
	tag := "$$"
	for strings.Contains(body, tag) {
		tag = "$x" + tag[1:]
	}
	return fmt.Sprintf("In PostgreSQL, run: DO %s %s %[1]s", tag, body)
}
