package sqltests_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// encodedSamples has PostgreSQL say which of some characters each encoding has, and how it writes them.
const encodedSamples = `
CREATE FUNCTION encoded(letter text, encoding text) RETURNS bytea LANGUAGE plpgsql AS
	$$ BEGIN RETURN convert_to(letter, encoding); EXCEPTION WHEN OTHERS THEN RETURN NULL; END $$;
CREATE TABLE samples AS
	SELECT name, string_agg(code, '') AS text
	FROM generate_series(1, 41) n, pg_encoding_to_char(n) name,
		(SELECT generate_series(160, 1600, 7) UNION ALL SELECT generate_series(3585, 3675, 9) UNION ALL SELECT generate_series(8200, 65500, 197)) u (point), encoded(chr(point), name) code
	WHERE name <> 'MULE_INTERNAL' AND point NOT BETWEEN 55296 AND 57343 GROUP BY name`

// TestClientEncodings_Slow fails where a client of another encoding is answered with other bytes than PostgreSQL
// answers with.
func TestClientEncodings_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	ctx := context.Background()
	o, c := oracle(t), cluster(t, 1)
	conn := connect(t, o.DSN())
	mustExec(t, conn, encodedSamples)
	rows, err := conn.Query(ctx, "SELECT name, text FROM samples ORDER BY name")
	if err != nil {
		t.Fatal(err)
	}
	type sample struct {
		Name string
		Text []byte
	}
	samples, err := pgx.CollectRows(rows, pgx.RowToStructByPos[sample])
	if err != nil || len(samples) != 40 {
		t.Fatalf("%d encodings: %v", len(samples), err)
	}
	for _, s := range samples {
		t.Run(s.Name, func(t *testing.T) {
			name := s.Text[:min(len(s.Text), 8)]
			want, got := encodedClient(t, o.DSN(), s.Name), encodedClient(t, c.DSN(1), s.Name)
			for _, sql := range []string{
				"SHOW client_encoding", fmt.Sprintf("SELECT '%s', convert_to('%[1]s', 'UTF8')", s.Text), fmt.Sprintf("SELECT 1 AS \"%s\"", name),
				"SELECT '\xff'", "SELECT '\x81 '", "SELECT '\x8f\xa1'", `SELECT U&'\0E01\20AC\4E00\+020000\+01F600'`, `SELECT 1 AS U&"\+01F600"`,
				fmt.Sprintf(`SELECT "%s"`, name),
			} {
				if want, got := want(sql), got(sql); got != want {
					t.Errorf("%q\nWALLE      %q\nPostgreSQL %q", sql, got, want)
				}
			}
		})
	}
}

// encodedClient connects with a client_encoding. It returns a function that executes SQL, as it is, as the value of
// a parameter in each format and in COPY, and returns the names, rows and errors in the bytes that were sent.
func encodedClient(t *testing.T, dsn, encoding string) func(sql string) string {
	t.Helper()
	cfg, err := pgconn.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	cfg.RuntimeParams["client_encoding"] = encoding
	ctx := context.Background()
	conn, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(ctx) })
	return func(sql string) string {
		answer := conn.ParameterStatus("client_encoding")
		results, err := conn.Exec(ctx, sql).ReadAll()
		answer += shown(results, err)
		for _, format := range []int16{pgx.TextFormatCode, pgx.BinaryFormatCode} {
			formats := []int16{format}
			r := conn.ExecParams(ctx, "SELECT $1::text, ARRAY[$1], length($1)", [][]byte{[]byte(sql)}, nil, formats, formats).Read()
			answer += shown([]*pgconn.Result{r}, r.Err)
		}
		var lines bytes.Buffer
		_, err = conn.CopyTo(ctx, &lines, "COPY ("+sql+") TO STDOUT (FORMAT csv, HEADER)")
		return answer + shown(nil, err) + lines.String()
	}
}

// shown is what a client has received.
func shown(results []*pgconn.Result, err error) string {
	answer := ""
	if told := (*pgconn.PgError)(nil); errors.As(err, &told) {
		answer = told.Code + ": " + told.Message
	}
	for _, r := range results {
		for _, f := range r.FieldDescriptions {
			answer += " " + f.Name
		}
		answer += fmt.Sprintf(" %q", r.Rows)
	}
	return answer
}
