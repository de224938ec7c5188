package outbox

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/outbox/relay"
	"github.com/walle-log/walle/internal/quote"
)

// The table and the stream cannot change at the same moment, so the stream may have more columns than the table. A column
// is added to the stream first, and dropped from the table first. In between, entries get that column's default, or null.

// A mapping says what becomes of each column of the stream.
type mapping struct {
	sent    []string // in the table's order; the id is among them only if the stream has it
	omitted []column // the table lacks these
}

// match chooses the columns of new batches. It inspects the table again, since the table may have changed while the
// relay stood by.
//
// The table stays locked while the stream is described. A deployment changes the two sides one after the other, and
// without the lock the relay could see the second change but not the first, and stop.
func (t *table) match(s *stream) error {
	return t.transact(func(ctx context.Context) (err error) {
		if _, err := t.conn.Exec(ctx, t.lockSQL()); err != nil {
			return err
		}
		if t.shape, err = inspect(ctx, t.conn, t.name); err != nil {
			return err
		}
		if err := s.describe(); err != nil {
			return err
		}
		if t.mapping, err = mapColumns(t.shape, s.name, s.columns); err != nil {
			return err
		}
		if err := t.matchID(s.name); err != nil {
			return err
		}
		return t.checkOmitted(s)
	})
}

// matchID fails if the stream has lost its column for the table's id, and one of the stream's unused columns may be
// that column under a new name.
func (t *table) matchID(stream string) error {
	id, _ := findColumn(t.columns, t.id)
	sends := slices.Contains(t.sent, t.id)
	if t.sendsID && !sends && slices.ContainsFunc(t.omitted, id.fits) {
		p := t.errNoTarget(t.name, stream, id)
		p.hint = fmt.Sprintf("If you have dropped the stream's column, confirm that in PostgreSQL: UPDATE %s %s. %s", t.state, forgetID, p.hint)
		return p
	}
	t.sendsID = sends
	return nil
}

// mapColumns fails unless each column of the table has a place among the stream's columns.
func mapColumns(table shape, stream string, targets []column) (m mapping, err error) {
	if err := table.checkNames(); err != nil {
		return m, err
	}
	targets = slices.DeleteFunc(slices.Clone(targets), func(c column) bool { return slices.Contains(systemColumns, c.Name) })
	for _, target := range targets {
		if _, found := findColumn(table.columns, target.Name); !found {
			m.omitted = append(m.omitted, target)
		}
	}
	for _, c := range table.columns {
		switch target, found := findColumn(targets, c.Name); {
		case !found && c.Name == table.id:
		case !found:
			return m, m.errNoTarget(table.name, stream, c)
		case !c.fits(target):
			return m, &problem{
				text:   fmt.Sprintf("column %q is %s in table %s, and %s in stream %q", c.Name, c.declared, table.name, target.declared, stream),
				detail: "Its values could change on the way.",
				hint:   c.typeHint(stream, target),
			}
		default:
			m.sent = append(m.sent, c.Name)
		}
	}
	return m, nil
}

// errNoTarget returns the error for a table column that the stream lacks. It suggests a rename if the stream has an
// unused column that c fits. If the table's column was renamed, adding c to the stream would also let the relay run
// again, but readers of the former name would silently get nulls.
func (m mapping) errNoTarget(table, stream string, c column) *problem {
	p := &problem{text: fmt.Sprintf("table %s has column %q, which stream %q lacks", table, c.Name, stream)}
	add := fmt.Sprintf("ALTER STREAM %s ADD COLUMN %s %s", quote.Name(stream), quote.Name(c.Name), c.streamType())
	spare := slices.DeleteFunc(slices.Clone(m.omitted), func(target column) bool { return target.declared != c.streamType() })
	if len(spare) == 0 {
		spare = slices.DeleteFunc(slices.Clone(m.omitted), func(target column) bool { return !c.fits(target) })
	}
	if len(spare) == 0 {
		p.detail = "The relay does not stop if you add a column to the stream first, and drop one from the table first."
		p.hint = "Drop it from the table, or add it to the stream. In WALLE, run: " + add
		return p
	}
	p.detail = fmt.Sprintf("Only the stream has %s, so this looks like a rename. If %q is a new column, the stream needs: %s",
		columnList(namesOf(m.omitted)), c.Name, add)
	if len(spare) > 1 { // a wrong guess would put values into an unrelated column
		p.hint = "If you have renamed a column on one side, run the same RENAME COLUMN on the other."
		return p
	}
	other := quote.Name(spare[0].Name)
	p.hint = fmt.Sprintf("If you have renamed the stream's column, rename the table's too: ALTER TABLE %s RENAME COLUMN %s TO %s. "+
		"If you have renamed the table's, rename the stream's. In WALLE, run: ALTER STREAM %s RENAME COLUMN %[3]s TO %[2]s",
		table, quote.Name(c.Name), other, quote.Name(stream))
	return p
}

// needsQuery lists the columns of stream $1 that need values from the table. For a filter it returns the whole
// condition, which begins with the quoted column.
const needsQuery = `
SELECT key, false, 'It is the stream''s key.' FROM walle.streams WHERE name = $1 AND key IS NOT NULL
UNION ALL SELECT due, false, format('Consumer %I takes its due times from it.', name)
	FROM walle.consumers WHERE stream = $1 AND due IS NOT NULL
UNION ALL SELECT "filter", true, format('Consumer %I filters by it.', name)
	FROM walle.consumers WHERE stream = $1 AND "filter" IS NOT NULL
UNION ALL SELECT attname::text, false, 'It is NOT NULL, and has no default.'
	FROM pg_attribute WHERE attrelid = to_regclass(quote_ident($1)) AND attnotnull AND NOT atthasdef`

// beginLocal lets the node answer from its own copy of the catalog, so that a batch needs only the stream's members.
const beginLocal = "BEGIN; SET LOCAL read_consistency = 'local'"

// checkOmitted fails if the table lacks a column that the stream needs. If such a column got its default, all entries
// would have the same key, or jobs would run early or not at all.
func (t *table) checkOmitted(s *stream) error {
	if len(t.omitted) == 0 {
		return nil
	}
	var needed, reason string
	var isFilter bool
	check := func() error {
		for _, c := range t.omitted {
			if (!isFilter && needed == c.Name) || (isFilter && strings.HasPrefix(needed, quote.Name(c.Name)+" ")) {
				return errNoSource(t.name, s.name, c, reason)
			}
		}
		return nil
	}
	return s.do(context.Background(), func(ctx context.Context) error {
		return pgx.BeginTxFunc(ctx, s.conn, pgx.TxOptions{BeginQuery: beginLocal}, func(tx pgx.Tx) error {
			rows, _ := tx.Query(ctx, needsQuery, s.name) // ForEachRow returns the error
			_, err := pgx.ForEachRow(rows, []any{&needed, &isFilter, &reason}, check)
			return err
		})
	})
}

func errNoSource(table, stream string, c column, reason string) error {
	return &problem{
		text:   fmt.Sprintf("stream %q has column %q, which table %s lacks", stream, c.Name, table),
		detail: reason,
		hint: fmt.Sprintf("Add it to the table, and fill it in the waiting rows in the same transaction. "+
			"In PostgreSQL, run: ALTER TABLE %s ADD COLUMN %s %s", table, quote.Name(c.Name), c.declared),
	}
}

// A checkedStream repeats checkOmitted for each batch, because a consumer can be created while the relay runs.
type checkedStream struct {
	*stream
	table *table
}

func (s checkedStream) Stage(after int64, batch relay.Batch) (relay.Mark, error) {
	if err := s.table.checkOmitted(s.stream); err != nil {
		return relay.Mark{}, err
	}
	return s.stream.Stage(after, batch)
}
