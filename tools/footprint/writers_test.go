package footprint

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig"
)

// Definitions for trial.create.
const (
	plainTable  = "CREATE TABLE @ (id text, alias text, kind text, data bytea)"
	keyedTable  = "CREATE TABLE @ (id text PRIMARY KEY, alias text UNIQUE, kind text, data bytea)"
	keyedStream = "CREATE STREAM @ (id text, alias text, kind text, data bytea) WITH (writers = 'any', key = 'id')"
)

// on runs statements in which @ stands for a table.
func on(table string, statements ...string) rig.Step {
	var steps []rig.Step
	for _, statement := range statements {
		steps = append(steps, rig.Exec(strings.ReplaceAll(statement, "@", table)))
	}
	return rig.Steps(steps...)
}

// create runs statements for each table, and appends its row 0.
func (tr *trial) create(statements ...string) {
	first := "INSERT INTO @ (" + columns + ") VALUES ('first', 'first', 'wanted', '')"
	tr.forTables(func(table string) rig.Step {
		return on(table, append(statements[:len(statements):len(statements)], first)...)
	})
}

// insert appends a batch with one INSERT, which ends with suffix.
func (tr *trial) insert(b batch, suffix string) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) (err error) {
		into := "INSERT INTO " + b.table + " (" + columns + ") "
		if b.to == b.from+1 {
			_, err = conn.Exec(ctx, into+"VALUES ($1, $1, 'wanted', $2) "+suffix, tr.key(b.from), tr.data())
		} else {
			_, err = conn.Exec(ctx, into+"SELECT k, k, 'wanted', $1::bytea FROM generate_series($2::int, $3::int) g, lpad(g::text, $4, '0') k "+suffix,
				tr.data(), b.from, b.to-1, tr.keyBytes)
		}
		return err
	}
}

// skip appends about so many entries that no reader wants.
func (tr *trial) skip(id string, entries int) {
	insert := fmt.Sprintf("INSERT INTO t0 (id, kind) SELECT '%s', 'other' FROM generate_series(1, %d)", id, appendRows)
	step := func(ctx context.Context, conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, insert); !isPassing(err) {
			return err
		}
		return nil // their exact number does not matter
	}
	tr.spread(slices.Repeat([]rig.Step{step}, entries/appendRows))
}

// fill appends all rows of the shape.
func (tr *trial) fill() {
	tr.skip(tr.key(tr.rows), tr.skipped)
	tr.forBatches(func(b batch) rig.Step { return tr.insert(b, "") })
}

// hasAllRows reads the wanted rows of a table.
func (tr *trial) hasAllRows(table string) rig.Step {
	return rig.Holds(fmt.Sprintf("SELECT count(*) = %d AND sum(length(data)) = %d AND max(id) = '%s' FROM %s WHERE kind = 'wanted' AND id <> 'first'",
		tr.rows, tr.rows*tr.dataBytes, tr.key(tr.rows), table))
}

func appendRowsEverywhere(tr *trial) {
	tr.create(plainTable)
	tr.begin()
	tr.fill()
	tr.forTables(tr.hasAllRows)
}

// appendWithClaims relies on forTables, which gives a table the same session each time.
func appendWithClaims(tr *trial) {
	tr.create("CREATE STREAM @ (id text, alias text, kind text, data bytea)", "CLAIM STREAM @ WITH (lease = '1min')")
	tr.begin()
	tr.forTables(func(table string) rig.Step {
		var steps []rig.Step
		for _, b := range tr.batches() {
			if b.table == table {
				steps = append(steps, tr.insert(b, ""))
			}
		}
		return rig.Steps(append(steps, tr.hasAllRows(table))...)
	})
}

// appendKeysTwice has each key looked up as a new one, and again as one that exists.
func appendKeysTwice(tr *trial) {
	tr.create(keyedTable)
	tr.begin()
	tr.fill()
	tr.forBatches(func(b batch) rig.Step { return tr.insert(b, "ON CONFLICT DO NOTHING") })
	tr.forTables(tr.hasAllRows)
}

// appendToAllKeys fills a table with as many unique keys as it can have.
func appendToAllKeys(tr *trial) {
	definitions, values := []string{"id int PRIMARY KEY"}, "g"
	for i := range indexes {
		definitions, values = append(definitions, fmt.Sprintf("k%d int UNIQUE", i)), values+", g"
	}
	insert := func(from, to int) rig.Step {
		return rig.Exec(fmt.Sprintf("INSERT INTO t0 SELECT %s FROM generate_series(%d, %d) g", values, from, to))
	}
	tr.spread([]rig.Step{rig.Steps(rig.Exec("CREATE TABLE t0 ("+strings.Join(definitions, ", ")+")"), insert(0, 0))})
	tr.begin()
	var steps []rig.Step
	for i := range tr.sessions {
		steps = append(steps, insert(i*tr.rows+1, (i+1)*tr.rows))
	}
	tr.spread(steps)
	tr.spread([]rig.Step{rig.Holds(fmt.Sprintf("SELECT count(*) = max(id) + 1 AND max(k0) = %d FROM t0", len(steps)*tr.rows))})
}

// buildIndexes gives one table as many indexes as it can have, and several tables three each.
func buildIndexes(tr *trial) {
	statements := []string{plainTable, "CREATE INDEX ON @ (id)", "CREATE INDEX ON @ (kind)", "CREATE INDEX ON @ USING hash (data)"}
	for i := len(statements); i <= indexes && tr.tables == 1 && tr.skipped == 0; i++ {
		statements = append(statements, fmt.Sprintf("CREATE INDEX ON @ ((alias || '%d'))", i))
	}
	tr.create(statements...)
	tr.begin()
	tr.fill()
	tr.must(tr.site.Await(tr.ctx, tr.nodes[0].URL(), rig.Holds("SELECT bool_and(state = 'ready') FROM walle.indexes")))
	tr.forTables(tr.hasAllRows)
	tr.forBatches(func(b batch) rig.Step {
		return rig.Holds(fmt.Sprintf("SELECT length(data) = %d FROM %s WHERE id = '%s' AND kind = 'wanted'", tr.dataBytes, b.table, tr.key(b.from)))
	})
}

func copyInAndOut(tr *trial) {
	tr.create(keyedTable)
	tr.begin()
	tr.forTables(func(table string) rig.Step {
		return func(ctx context.Context, conn *pgx.Conn) error {
			input, output := io.Pipe()
			defer input.Close()
			go func() {
				for row := 1; row <= tr.rows; row++ {
					fmt.Fprintf(output, "%[1]s\t%[1]s\twanted\t\\\\x%x\n", tr.key(row), tr.data())
				}
				output.Close()
			}()
			if _, err := conn.PgConn().CopyFrom(ctx, input, "COPY "+table+" FROM STDIN"); err != nil {
				return err
			}
			_, err := conn.PgConn().CopyTo(ctx, io.Discard, "COPY "+table+" TO STDOUT")
			return err
		}
	})
	tr.forTables(tr.hasAllRows)
}

// leaveSessionsIdle gives each row a session on one node, which handles it in several ways, and then stays connected.
func leaveSessionsIdle(tr *trial) {
	tr.create(keyedTable)
	var conns []*pgx.Conn
	for range tr.rows {
		conns = append(conns, tr.connect(0, nil))
	}
	tr.begin()
	for i, conn := range conns {
		row := batch{"t0", i + 1, i + 2}
		tr.must(rig.Steps(
			rig.Exec("BEGIN"), tr.insert(row, ""), rig.Exec("ROLLBACK"), tr.insert(row, "RETURNING data"),
		)(tr.ctx, conn))
		var data []byte
		for _, prepared := range []string{
			"SELECT data FROM t0 WHERE id = $1",
			"SELECT data || '' FROM t0 WHERE entry_id > (SELECT max(entry_id) - 1 FROM t0) AND alias || '' = $1 ORDER BY kind",
		} {
			tr.must(conn.QueryRow(tr.ctx, prepared, tr.key(row.from)).Scan(&data))
			if len(data) != tr.dataBytes {
				tr.t.Errorf("%s: %d bytes, want %d", prepared, len(data), tr.dataBytes)
			}
		}
	}
}
