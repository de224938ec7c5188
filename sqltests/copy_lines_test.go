package sqltests_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// TestCopyLinesOfPsql_Slow fails where psql's \copy changes a file on its way into a stream, or out of it.
func TestCopyLinesOfPsql_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	in, out := filepath.Join(t.TempDir(), "in.jsonl"), filepath.Join(t.TempDir(), "out.jsonl")
	text := strings.Join([]string{`{"path":"C:\\temp\n","é":"\u00e9"}`, `\.`, `\N`, "", `\x41`, "tab\t\"quoted\", 'quoted'", "\xff\x00 no text", `""`, " end "}, "\n") + "\n"
	if err := os.WriteFile(in, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	answers := psql(t, c.DSN(1), []string{"CREATE STREAM s; CLAIM STREAM s \\g /dev/null",
		fmt.Sprintf(`\copy s from '%s' (format lines)`, in), fmt.Sprintf(`\copy s to '%s' (format lines)`, out)})
	if !strings.Contains(answers[1], `line 2 is "\."`) || !strings.HasSuffix(answers[1], "COPY 9\n") || answers[2] != "COPY 9\n" {
		t.Fatalf("psql said %q", answers)
	}
	if got, err := os.ReadFile(out); err != nil || string(got) != text {
		t.Errorf("%q became %q (%v)", text, got, err)
	}
}

// TestCopyLinesWarnings_Slow fails where several records, or half of one, silently become an entry.
func TestCopyLinesWarnings_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	psql(t, c.DSN(1), []string{"CREATE STREAM s;"})
	for text, want := range map[string]string{
		"1,a\r2,b\r":       "WARNING:  line 1 has a carriage return",
		"{}\n{\"a\":[1,":   "ERROR:  the last line ends in the middle of a JSON value",
		"{}\n{\"a\":[1,\n": "COPY 2",
		"{}\n\n{}\n\n":     "WARNING:  line 2 is empty",
		"a\n\nb\n":         "COPY 3",
		"{\r\n[12:00] up":  "COPY 2",
	} {
		in := filepath.Join(t.TempDir(), "in")
		if err := os.WriteFile(in, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		answers := psql(t, c.DSN(1), []string{"CLAIM STREAM s;", fmt.Sprintf(`\copy s from '%s' (format lines)`, in)})
		if !strings.Contains(answers[1], want) || strings.Count(answers[1], "WARNING") != strings.Count(want, "WARNING") {
			t.Errorf("%q: psql said %q", text, answers[1])
		}
	}
}

// TestCopyLinesBack_Slow fails where lines that COPY has written are not read back as the entries that they were.
func TestCopyLinesBack_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	conn := connect(t, cluster(t, 1).DSN(1))
	pieces := []string{"\ufeff", "\xff", "\xfe", "\x00", "\x00", "a", "{}", "\\", "\\.", "\r", " \r", "ä", strings.Repeat("long", 5000)}
	random := rand.New(rand.NewPCG(*copySeed, 0))
	for i := range few(100) {
		entries := make([][]byte, 1+random.IntN(4))
		for n := range entries {
			entries[n] = []byte{}
			for range random.IntN(5) {
				entries[n] = append(entries[n], pieces[random.IntN(len(pieces))]...)
			}
			entries[n] = bytes.TrimRight(entries[n], "\r")
		}
		mustExec(t, conn, "CREATE STREAM s", "CLAIM STREAM s")
		if _, err := conn.Exec(t.Context(), "INSERT INTO s (data) SELECT unnest($1::bytea[])", entries); err != nil {
			t.Fatal(err)
		}
		var lines bytes.Buffer
		if _, err := conn.PgConn().CopyTo(t.Context(), &lines, "COPY s TO STDOUT (FORMAT lines)"); err != nil {
			t.Fatalf("%q: %v", entries, err)
		}
		mustExec(t, conn, "TRIM STREAM s TO "+fmt.Sprint(len(entries)+1))
		written := lines.String()
		if _, err := conn.PgConn().CopyFrom(t.Context(), &inPieces{&lines, 1 + random.IntN(1000)}, "COPY s FROM STDIN (FORMAT lines)"); err != nil {
			t.Fatalf("%q: %v", written, err)
		}
		rows, _ := conn.Query(t.Context(), "SELECT data FROM s ORDER BY entry_id")
		back, err := pgx.CollectRows(rows, pgx.RowTo[[]byte])
		if err != nil || !slices.EqualFunc(entries, back, bytes.Equal) {
			t.Fatalf("run %d: %q was written as %q and read back as %q (%v)", i, entries, written, back, err)
		}
		mustExec(t, conn, "DROP STREAM s")
	}
}

// TestCopyLinesErrors_Slow fails where an error does not say which line it is about, or a transaction keeps the lines before it.
func TestCopyLinesErrors_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	conn := connect(t, cluster(t, 1).DSN(1))
	mustExec(t, conn, "CREATE STREAM s", "CLAIM STREAM s")
	long := strings.Repeat("x", 17<<20)
	for _, c := range []struct{ input, want string }{
		{"\xff\xfe{\x00}\x00\n\x00", "22P04: the input seems to be UTF-16 at COPY s, line 1"},
		{"a\n" + long + "\n", `54000: an entry cannot have more than 16 MiB at COPY s, line 2: "` + long[:100] + `..."`},
		{"a\n\xff" + long, "54000: an entry cannot have more than 16 MiB at COPY s, line 2"},
	} {
		mustExec(t, conn, "BEGIN")
		_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(c.input), "COPY s FROM STDIN (FORMAT lines)")
		if got := errorAt(err); got != c.want {
			t.Errorf("%.20q: %s, want %s", c.input, got, c.want)
		}
		mustExec(t, conn, "ROLLBACK")
	}
	var n int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM s").Scan(&n); n != 0 || err != nil {
		t.Errorf("%d entries are left (%v)", n, err)
	}
}

// errorAt is the code, message and context of a server's error.
func errorAt(err error) string {
	var refused *pgconn.PgError
	if !errors.As(err, &refused) {
		return fmt.Sprint(err)
	}
	return fmt.Sprintf("%s: %s at %s", refused.Code, refused.Message, refused.Where)
}
