package sqltests_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// TestCopyFiles_Slow fails where a file is misread without a word, as people, Windows or spreadsheets save it, or
// where an error does not tell what to do.
func TestCopyFiles_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	conn := connect(t, cluster(t, 1).DSN(1))
	cfg := conn.Config()
	var said string
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { said += n.Severity + ": " + n.Hint + " " }
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	mustExec(t, conn, "CREATE STREAM s", "CLAIM STREAM s")
	const csv, csvHeader, both = "(data) FROM STDIN (FORMAT csv)", "(data) FROM STDIN (FORMAT csv, HEADER)", "(entry_id, data) FROM STDIN (FORMAT csv, HEADER)"
	for _, c := range []struct{ sql, input, want string }{
		{csvHeader, "data\na\nb\n", "a b"},
		{csvHeader, "data\ra\rb\r", "a b"},
		{csvHeader, "\ufeffdata\r\na\r\nb", "a b"},
		{"(data) FROM STDIN (ENCODING 'WIN1252')", "caf\xe9\n", "café"},
		{"(data) FROM STDIN (ENCODING 'WIN1252')", "\ufeffcafé\n", "café"},
		{csvHeader, "\xff\xfed\x00\n\x00a\x00\n\x00", "22P04: Save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8."},
		{csvHeader, "\xfe\xff\x00d\x00\n\x00a\x00\n", "22P04: Save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8."},
		{csvHeader, "d\x00a\x00\n\x00a\x00\n\x00", "22021: No text has this byte. If the input is UTF-16, save it as UTF-8."},
		{csvHeader, "\xff\xfed", "22P04: Save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8."},                 // what psql sends of it
		{csvHeader, "d", "WARNING: If the file has rows, it may be UTF-16. Convert it: iconv -f UTF-16LE -t UTF-8. "}, // the same without a mark
		{csvHeader, "data\na\x00b\n", "22021: No text has this byte. If the input is UTF-16, save it as UTF-8."},
		{csvHeader, "data\ncaf\xe9\n", "22021: If the input has another encoding, name it, as in ENCODING 'WIN1252'."},
		{csv, "data\na\n", "WARNING: HEADER passes over the first line, and no other. data a"},
		{csvHeader, "sep=,\ndata\na\n", "WARNING: HEADER passes over the first line, and no other. data a"},
		{csvHeader, "entry_id;data\n1;a\n", "WARNING: If they should, add DELIMITER ';'. 1;a"},
		{both, "entry_id;data\n1;a\n", "22P02: If semicolons separate the columns, add DELIMITER ';'."},
		{"(entry_id, data) FROM STDIN (FORMAT csv, HEADER match)", "entry_id;data\n1;a\n", "22P04: If semicolons separate the columns, add DELIMITER ';'."},
		{"(data) FROM STDIN (FORMAT csv, HEADER match)", "entry_id;data\n1;a\n", "22P04: If semicolons separate the columns, add DELIMITER ';'."},
		{both, "entry_id\tdata\n1\ta\n", "22P02: If tabs separate the columns, add DELIMITER E'\\t'."},
		{both, "Entries of May\nentry_id,data\n1,a\n", "22P02: HEADER passes over the first line only. Remove the lines above the names of the columns."},
		{"(entry_id, data) FROM STDIN", "entry_id\tdata\n1\ta\n", "22P02: If this line names the columns, add HEADER."},
		{"(data, entry_id) FROM STDIN", "a,1\n", "22P04: If commas separate the columns, add FORMAT csv, DELIMITER ','."},
	} {
		said = ""
		mustExec(t, conn, "BEGIN")
		_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(c.input), "COPY s "+c.sql)
		if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
			said += refused.Code + ": " + refused.Hint
		} else {
			rows, _ := conn.Query(t.Context(), "SELECT convert_from(data, 'UTF8') FROM s ORDER BY entry_id")
			entries, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err != nil {
				t.Fatal(err)
			}
			said += strings.Join(entries, " ")
		}
		if said != c.want {
			t.Errorf("%s of %q: %s, want %s", c.sql, c.input, said, c.want)
		}
		mustExec(t, conn, "ROLLBACK")
	}
}
