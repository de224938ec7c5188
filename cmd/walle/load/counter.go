package load

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/datum"
)

// advanceCounter makes sure that the table's counter generates only numbers above greatest, the highest number that an
// input row supplies. It checks the counter by drawing a number, which needs only the privilege INSERT. Moving the
// counter needs the table's owner.
func (p *preparation) advanceCounter(ctx context.Context, columns []table.Column, greatest int64) error {
	if greatest <= p.counted || p.dryRun {
		return nil
	}
	column := columns[slices.IndexFunc(columns, func(c table.Column) bool { return c.Counter })]
	sequence := fmt.Sprintf("pg_get_serial_sequence(%s, %s)", datum.QuoteLiteral(quote.Name(p.stream)), datum.QuoteLiteral(column.Name))
	move := fmt.Sprintf("SELECT setval(%s, %d)", sequence, greatest)
	err := p.connected(ctx, func(conn *pgx.Conn) error {
		var drawn int64
		switch err := conn.QueryRow(ctx, "SELECT nextval("+sequence+")").Scan(&drawn); {
		case client.Code(err) == codeExhausted:
			return nil
		case err != nil, drawn >= greatest:
			return err
		}
		_, err := conn.Exec(ctx, move)
		return err
	})
	if err != nil {
		return fmt.Errorf("the rows give %q up to %d, so its counter has to move past that: %w\nThe table's owner can run: %s",
			column.Name, greatest, err, move)
	}
	p.counted = greatest
	return nil
}
