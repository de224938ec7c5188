package client_test

import (
	"testing"

	"github.com/walle-log/walle/client"
)

// TestAlteredColumns fails if a running program cannot use a widened column, or if its values move to other columns.
func TestAlteredColumns(t *testing.T) {
	t.Parallel()
	for _, writers := range []string{"one", "any"} {
		f := newFixture(t)
		f.exec("DROP STREAM %s", "CREATE STREAM %s (n smallint, fax text, note text) WITH (writers = '"+writers+"')")
		c := f.client()
		write := func(values ...any) error {
			_, err := c.Publish(f.ctx, f.stream, client.Event{Values: values})
			return err
		}
		if writers == "one" {
			claim := f.campaign(c)
			write = func(values ...any) error {
				_, err := claim.AppendRow(f.ctx, values...)
				return err
			}
		}
		scanLast := func(c *client.Client, dest ...any) error {
			var last client.Entry
			for e, err := range c.Read(f.ctx, f.stream, client.Position{}) {
				f.ok(err)
				last = e
			}
			return last.Scan(dest...)
		}
		f.ok(write(1, "fax"))
		f.exec("ALTER STREAM %s ALTER n TYPE int")
		f.ok(write("70000", "fax"))
		f.exec("ALTER STREAM %s ALTER n TYPE bigint")
		f.ok(write(int64(1<<40), "fax"))
		var n int64
		f.ok(scanLast(c, &n, nil))
		if n != 1<<40 {
			t.Errorf("the widened column has %d", n)
		}

		f.exec("ALTER STREAM %s DROP fax")
		f.fails(write(2, "fax"), nil, "has been dropped")
		f.fails(scanLast(c, &n, nil), nil, "has been dropped")
		f.ok(write(2))
		f.ok(scanLast(f.client(), &n, nil))
	}
}
