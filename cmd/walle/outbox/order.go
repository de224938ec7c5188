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
//  1. A sequence generates the ids. PostgreSQL enforces that if the column is GENERATED ALWAYS. With a serial or BY
//     DEFAULT, it is up to the clients, and the sequence must count by one: with larger steps, each process of
//     Hibernate or Entity Framework reserves a block of ids.
//  2. The sequence ascends, in all sessions together and across a crash.
//  3. The sequence was not set back, and no id was forced with COPY or OVERRIDING SYSTEM VALUE. The catalog does not show
//     these, so the relay looks for their traces: a stray id, which the sequence has not issued, or a repeated one.

// identityFrom finds the columns of table $1 that satisfy rule 1, with their sequences.
const identityFrom = `
FROM (SELECT * FROM pg_attribute WHERE attrelid = to_regclass($1) AND (attidentity <> '' OR atthasdef) AND attnotnull
	AND atttypid = ANY ('{int2,int4,int8}'::regtype[]) AND NOT attisdropped OFFSET 0) AS a
JOIN pg_sequence ON seqrelid = pg_get_serial_sequence($1, attname)::regclass JOIN pg_class c ON c.oid = seqrelid
WHERE (attidentity = 'a' OR seqincrement = 1 AND (attidentity = 'd' OR format('nextval(%L::regclass)', seqrelid::regclass) =
	(SELECT pg_get_expr(adbin, 0) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum AND attgenerated = '')))`

// idQuery finds the id column. It does not require a unique index, which a partitioned table rarely allows.
const idQuery = `
SELECT attname, attidentity = 'a' AS always, seqrelid, pg_get_serial_sequence($1, attname), seqmin, has_sequence_privilege(seqrelid, 'SELECT'),
	seqcache > 1, seqincrement < 0, seqcycle OR relpersistence <> 'p',
	EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indkey[0] = attnum
		AND pg_index_column_has_property(indexrelid, 1, 'orderable') AND indisvalid AND indpred IS NULL) AS indexed` +
	identityFrom + " ORDER BY always DESC, indexed DESC, attnum LIMIT 1"

// stillOrdered is true while rules 1 and 2 hold for table $1 and sequence $2, and $3 says whether the id is
// GENERATED ALWAYS.
const stillOrdered = "EXISTS (SELECT" + identityFrom +
	" AND seqrelid = $2 AND (attidentity = 'a') = $3 AND seqcache = 1 AND seqincrement > 0 AND NOT seqcycle AND relpersistence = 'p')"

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
		Scan(&s.id, &s.always, &s.sequence.oid, &s.sequence.name, &s.sequence.lowest, &readable, &cached, &descends, &restarts, &indexed)
	unordered := fmt.Sprintf("sequence %s can give a later row of table %s a lower id", s.sequence.name, s.name)
	repair := fmt.Sprintf("ALTER SEQUENCE %s CACHE 1 INCREMENT 1 NO MAXVALUE NO CYCLE; ALTER SEQUENCE %[1]s SET LOGGED; ", s.sequence.name)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return s.errNoIdentity()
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

// strayQuery returns the lowest stray id among the waiting rows. A sequence ignores snapshots, so it is never behind a
// visible row that it has numbered.
const strayQuery = `SELECT least(
	(SELECT min(t.%[1]s) FROM %[2]s t WHERE t.%[1]s > (SELECT last_value - (NOT is_called)::int FROM %[3]s)),
	(SELECT min(t.%[1]s) FROM %[2]s t WHERE t.%[1]s < (SELECT $1::bigint)),
	(SELECT min(t.%[1]s) FROM %[2]s t WHERE t.%[1]s = (SELECT $2::bigint)))::bigint`

func (t *table) findStray(ctx context.Context, recorded *int64) (stray *int64, err error) {
	sql := fmt.Sprintf(strayQuery, quote.Delimited(t.id), t.name, t.sequence.name)
	err = t.conn.QueryRow(ctx, sql, t.sequence.lowest, recorded).Scan(&stray)
	return stray, err
}

// checkIDs checks rule 3, in the transaction that has read a batch. It records a stray id in the state table, because
// the id stops looking stray once the sequence has passed it. Without the record, a restarted relay would then go on in
// the wrong order.
func (t *table) checkIDs(ctx context.Context, rows []byte, recorded *int64) error {
	stray, err := t.findStray(ctx, recorded)
	if err != nil {
		return err
	}
	if recorded != nil || stray != nil {
		if _, err := t.conn.Exec(ctx, "UPDATE "+t.state+" SET stray_id = $1", stray); err != nil {
			return err
		}
	}
	if stray != nil {
		if err := t.commit(ctx); err != nil {
			return err
		}
		return t.errStray(*stray)
	}
	if id := repeatedID(rows); id != "" {
		return t.errRepeated(id)
	}
	return nil
}

const aboutWrongID = "A client has chosen it, or the sequence was set back. " + aboutTransactions

func (s shape) errStray(id int64) error {
	return &problem{text: fmt.Sprintf("id %d of table %s is out of step with sequence %s", id, s.name, s.sequence.name),
		detail: fmt.Sprintf("%s If the sequence was set back below all waiting rows, that is: ORDER BY %s < %d, %[2]s", aboutWrongID, quote.Name(s.id), id),
		hint:   s.hint(s.renumber(byTransaction(s.id)))}
}

func (s shape) errRepeated(id string) error {
	return &problem{text: fmt.Sprintf("table %s has id %s twice", s.name, id), detail: aboutWrongID, hint: s.hint(s.renumber(byTransaction(s.id)))}
}

// byTransaction returns the best available order when the ids are unreliable: the order of the rows' transactions. The
// rows' physical positions would be worse. VACUUM frees earlier positions for reuse, and a dump or a subscription then
// copies the rows in that order, in a single statement.
func byTransaction(id string) string { return "age(xmin) DESC, cmin::text::bigint, " + quote.Name(id) }

const aboutTransactions = "The hint numbers the waiting rows by the first writes of their transactions, " +
	"which can misplace those of overlapping transactions and of savepoints. If you know the exact order, change its ORDER BY."

// errNoIdentity returns the error for a table without a usable id. Its hint adds a new column, so that clients which
// write the present id keep working. The hint takes several steps, because before release 17 PostgreSQL cannot add an
// identity column to a partitioned table in one.
func (s shape) errNoIdentity() error {
	s.id = "outbox_id"
	for _, taken := findColumn(s.columns, s.id); taken; _, taken = findColumn(s.columns, s.id) {
		s.id += "_"
	}
	add := fmt.Sprintf("ALTER TABLE %s ADD %s bigint NOT NULL DEFAULT 0; ALTER TABLE %[1]s ALTER %[2]s DROP DEFAULT; "+
		"ALTER TABLE %[1]s ALTER %[2]s ADD GENERATED ALWAYS AS IDENTITY; CREATE INDEX ON %[1]s (%[2]s); ", s.name, s.id)
	grant := fmt.Sprintf("EXECUTE 'GRANT SELECT ON ' || seq || %s; ", literal(" TO "+s.role))
	return &problem{text: fmt.Sprintf("table %s has no identity column that is GENERATED ALWAYS, and no serial that counts by one", s.name),
		detail: "No other column tells the order of the rows. Go on only if this table is an outbox: the relay DELETES all its rows. " +
			aboutTransactions,
		hint: s.hint(add + s.renumber(byTransaction("ctid")) + grant)}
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

// hint returns a hint that runs statements atomically, with the table locked against clients.
func (s shape) hint(statements string) string {
	body := fmt.Sprintf("#variable_conflict use_column DECLARE seq text; top bigint; r record; BEGIN LOCK %s; %sEND", s.name, statements)
	tag := "$$"
	for strings.Contains(body, tag) {
		tag = "$x" + tag[1:]
	}
	return fmt.Sprintf("In PostgreSQL, run: DO %s %s %[1]s", tag, body)
}
