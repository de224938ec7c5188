package sqltests_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

var copySeed = flag.Uint64("copyseed", 1, "seed of the inputs that TestCopyInput_Slow makes up")

// binaryHeader begins a COPY in binary format: signature, flags, length of the extension.
const binaryHeader = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"

// copyStatements are ways to copy in, with the pieces of which their inputs are made.
var copyStatements = []struct {
	sql    string
	start  string
	pieces []string
}{
	{"COPY s (data) FROM STDIN", "", textPieces},
	{"COPY s (data, entry_id) FROM STDIN", "", textPieces},
	{"COPY s (data) FROM STDIN (DELIMITER ',', NULL 'N')", "", textPieces},
	{"COPY s (data) FROM STDIN (HEADER)", "", textPieces},
	{"COPY s (data) FROM STDIN (HEADER MATCH)", "data", textPieces},
	{"COPY s (data) FROM STDIN (FORMAT csv)", "", csvPieces},
	{"COPY s (data, entry_id) FROM STDIN (FORMAT csv)", "", csvPieces},
	{"COPY s (data) FROM STDIN (FORMAT csv, HEADER MATCH)", "data", csvPieces},
	{"COPY s (data) FROM STDIN (FORMAT csv, HEADER, NULL 'N', ESCAPE '\\')", "", csvPieces},
	{"COPY s (data) FROM STDIN (FORMAT csv, QUOTE '\\', DELIMITER '.')", "", csvPieces},
	{"COPY s (data) FROM STDIN (FORMAT csv, FORCE_NOT_NULL (data))", "", csvPieces},
	{"COPY s (data) FROM STDIN (FORMAT csv, FORCE_NULL (data))", "", csvPieces},
	{"COPY s (data) FROM STDIN (FORMAT binary)", binaryHeader, binaryPieces},
	{"COPY s (data) FROM STDIN (FORMAT binary)", binaryHeader[:11], binaryPieces},
}

var (
	textPieces = []string{"a", "bc", "\n", "\n", "\n", "\n", "\r", "\r\n", "\r\n", "\t", ",", "\\", "\\N", "N", "\\.", "\\.\n", "\\.\r\n", ".",
		"\\\\", "\\\\x6", "1", "\\x41", "\\101", "\\n", "ä", strings.Repeat("€", 40), "\\377", "\\0", "\\303\\244", "\x00", "\xe9", "\xc3"}
	csvPieces = []string{"a", "bc", "\n", "\n", "\n", "\n", "\r", "\r\n", "\r\n", ",", ",", "\"", "\"", "\"\"", "\"d\n\"", "\\", "\\.", "\\.\n", "\\.\r\n", ".",
		"\\x61", "N", "1", "ä", strings.Repeat("€", 40), "\x00", "\xe9"}
	binaryPieces = []string{"\x00\x01\x00\x00\x00\x01a", "\x00\x01\x00\x00\x00\x00", "\x00\x01\xff\xff\xff\xff", "\x00\x01\x00\x00\x00\x02", "\x00\x01",
		"\xff\xff", "\x00", "\x00\x00\x00\x00", "\x00\x00\x00\x01", "b"}
)

// PostgreSQL has fewer hints.
const noHint = "\nHINT: \n"

var anyHint = regexp.MustCompile("\nHINT: .*\n")

// escapeControls writes the control characters of these inputs as WALLE's messages do. PostgreSQL sends them raw.
var escapeControls = strings.NewReplacer("\r", `\r`, "\x01", `\x01`, "\b", `\x08`)

// TestCopyInput_Slow fails where COPY … FROM STDIN reads something else than PostgreSQL does, or says
// something else of what it cannot read.
func TestCopyInput_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o, c := oracle(t), cluster(t, 1)
	want, got := connect(t, o.DSN()), connect(t, c.DSN(1))
	mustExec(t, want, "CREATE TABLE s (entry_id bigserial, data bytea NOT NULL)")
	mustExec(t, got, "CREATE STREAM s")
	mustExec(t, got, "CLAIM STREAM s")
	random := rand.New(rand.NewPCG(*copySeed, 0))
	differ := 0
	for i := range few(3_000) {
		s := copyStatements[i%len(copyStatements)]
		input := s.start
		for range random.IntN(12) {
			input += s.pieces[random.IntN(len(s.pieces))]
		}
		size := 1 + random.IntN(20)
		expected, answered := copyIn(t, want, s.sql, input, size), copyIn(t, got, s.sql, input, size)
		if strings.Contains(expected, noHint) {
			answered = anyHint.ReplaceAllString(answered, noHint)
		}
		if expected == answered || answered == "" || expected == "" {
			continue
		}
		t.Errorf("%s\n%q\nin pieces of %d: %s\nPostgreSQL: %s", s.sql, input, size, answered, expected)
		differ++
		if differ == 20 {
			t.FailNow()
		}
	}
}

// copyIn copies input, in messages of a size, and says what came of it: "" if that cannot be
// compared. It leaves nothing behind.
func copyIn(t *testing.T, conn *pgx.Conn, sql, input string, size int) string {
	mustExec(t, conn, "BEGIN")
	defer mustExec(t, conn, "ROLLBACK")
	tag, err := conn.PgConn().CopyFrom(t.Context(), &inPieces{strings.NewReader(input), size}, sql)
	var refused *pgconn.PgError
	switch {
	case errors.As(err, &refused) && strings.HasPrefix(refused.Message, "entry "):
		return "" // only a stream asks for the next entry_id
	case errors.As(err, &refused) && refused.Code == "54000":
		return "" // the limits are others
	case errors.As(err, &refused) && strings.HasSuffix(refused.Message, "UTF-16"):
		return "" // PostgreSQL names a byte
	case errors.As(err, &refused):
		text := fmt.Sprintf("%s: %s\nHINT: %s\nCONTEXT: %s", refused.Code, refused.Message, refused.Hint, refused.Where)
		return escapeControls.Replace(text)
	case err != nil:
		t.Fatalf("%s of %q: %v", sql, input, err)
	}
	var rows string
	if err := conn.QueryRow(t.Context(), "SELECT coalesce(string_agg(data::text, ' ' ORDER BY entry_id), '') FROM s").Scan(&rows); err != nil {
		t.Fatal(err)
	}
	return tag.String() + ": " + rows
}

// inPieces gives no more than size bytes at once.
type inPieces struct {
	r    io.Reader
	size int
}

func (p *inPieces) Read(buf []byte) (int, error) { return p.r.Read(buf[:min(len(buf), p.size)]) }

// TestCopyOutput_Slow fails where COPY … TO STDOUT writes other bytes than PostgreSQL does.
func TestCopyOutput_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o, c := oracle(t), cluster(t, 1)
	want, got := connect(t, o.DSN()), connect(t, c.DSN(1))
	pieces := []string{"a", "N", ",", "\"", "''", "\\", "\\.", "\n", "\r", "\t", "\b", "\f", "\v", "|", "ä", ".", "\x01", ""}
	options := []string{"", "(HEADER)", "(DELIMITER '|', NULL 'N')", "(DELIMITER E'\\x01')", "(FORMAT binary)", "(FORMAT csv)", "(FORMAT csv, HEADER)",
		"(FORMAT csv, NULL 'N')", "(FORMAT csv, FORCE_QUOTE *)", "(FORMAT csv, HEADER, FORCE_QUOTE (\"a,b\"))", "(FORMAT csv, ESCAPE '\\')",
		"(FORMAT csv, QUOTE '\\', DELIMITER '.')", "(FORMAT csv, DELIMITER E'\\t', QUOTE 'N')"}
	random := rand.New(rand.NewPCG(*copySeed, 0))
	value := func() string {
		text := ""
		for range random.IntN(4) {
			text += pieces[random.IntN(len(pieces))]
		}
		if random.IntN(7) == 0 {
			return "NULL::text"
		}
		return "'" + text + "'::text"
	}
	for i := range few(1_000) {
		columns := value() + ` AS "a,b"`
		if random.IntN(2) == 0 {
			columns += ", " + value() + ` AS "N", 1.50 AS n, ARRAY[1, NULL] AS l, '\x00ff'::bytea AS b, true AS t`
		}
		sql := "COPY (SELECT " + columns + ") TO STDOUT " + options[i%len(options)]
		if expected, answered := copyOut(t, want, sql), copyOut(t, got, sql); expected != answered {
			t.Errorf("%q: %q\nPostgreSQL: %q", sql, answered, expected)
		}
	}
}

// copyOut returns what a COPY writes, and its tag or error.
func copyOut(t *testing.T, conn *pgx.Conn, sql string) string {
	var out strings.Builder
	tag, err := conn.PgConn().CopyTo(t.Context(), &out, sql)
	return fmt.Sprint(out.String(), tag, err)
}
