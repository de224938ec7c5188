package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/rowcheck"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/datum"
)

// rowRules are the stream's requirements for a row. A relay lets the stream check them. That needs a claim, so a dry
// run checks them itself.
type rowRules struct {
	targets []column // the stream's columns that get values
	notNull []string
	key     string
	checks  *rowcheck.Checker // nil if the stream has none
}

const (
	maxRowBytes = 16 << 20
	fetchRows   = 1000
)

// checkRows checks the ids and the values of all waiting rows, and counts the rows. The timeout applies to each fetch.
func (r rowRules) checkRows(ctx context.Context, t *table) (int64, error) {
	err := t.do(func(ctx context.Context) error {
		_, err := t.conn.Exec(ctx, fmt.Sprintf("%s; %s; DECLARE waiting NO SCROLL CURSOR FOR SELECT %s, %s FROM %s ORDER BY 1",
			beginSQL(t.timeout), yieldLocks, quote.Delimited(t.id), columnList(namesOf(r.targets)), t.name))
		if err != nil {
			return err
		}
		stray, err := t.findStray(ctx, t.found.stray)
		if stray != nil {
			return t.errStray(*stray)
		}
		return err
	})
	scan := rowScan{rowRules: r, t: t, codec: datum.NewCodec(datum.DefaultStyle(), nil)}
	for err == nil && !scan.done {
		err = errors.Join(ctx.Err(), t.do(scan.fetch))
	}
	if err == nil && r.checks != nil {
		err = t.do(func(ctx context.Context) error { return explainViolation(r.checks.Flush(ctx)) })
	}
	return scan.count, err
}

// A rowScan reads the cursor of checkRows.
type rowScan struct {
	rowRules
	t     *table
	codec *datum.Codec

	count  int64
	lastID string
	done   bool
}

func (s *rowScan) fetch(ctx context.Context) error {
	rows := s.t.conn.PgConn().ExecParams(ctx, fmt.Sprint("FETCH ", fetchRows, " waiting"), nil, nil, nil, nil)
	defer rows.Close()
	for rows.NextRow() {
		id := string(rows.Values()[0])
		if id == s.lastID {
			return s.t.errRepeated(id)
		}
		if refusal := s.refusal(rows.Values()[1:]); refusal != "" {
			return errBadRow(id, refusal)
		}
		if s.checks != nil {
			if err := s.checks.Add(ctx, id, rows.Values()[1:]); err != nil {
				return explainViolation(err)
			}
		}
		s.count, s.lastID = s.count+1, id
	}
	fetched, err := rows.Close()
	if isAboutValues(err) {
		return s.t.blameRow(ctx, int(s.count), err)
	}
	s.done = fetched.RowsAffected() < fetchRows
	return err
}

func explainViolation(err error) error {
	if v, ok := errors.AsType[*rowcheck.Violation](err); ok {
		return errBadRow(v.Row, "In the stream, "+v.Reason+".")
	}
	return err
}

// refusal says why the stream would refuse a row, or returns "". It estimates a value's size in an entry from its text.
func (s *rowScan) refusal(values [][]byte) string {
	total := 0
	for i, c := range s.targets {
		if values[i] == nil && slices.Contains(s.notNull, c.Name) {
			return fmt.Sprintf("Column %q must not be null in the stream.", c.Name)
		}
		if values[i] == nil {
			continue
		}
		if _, err := s.codec.ParseModified(datum.OID(c.DataTypeOID), c.TypeModifier, datum.TextFormat, values[i]); err != nil {
			return fmt.Sprintf("Column %q: %v.", c.Name, err)
		}
		size := len(values[i])
		if c.element() == "bytea" {
			size = (size - len(`\x`)) / 2
		}
		if c.Name == s.key && size > state.KeyMax {
			return fmt.Sprintf("Its key has more than %d bytes.", state.KeyMax)
		}
		total += size
	}
	if total > maxRowBytes {
		return fmt.Sprintf("It has more than %d MiB.", maxRowBytes>>20)
	}
	return ""
}
