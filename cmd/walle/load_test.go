package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/tools/longtest"
)

// inputFile writes a file, and returns its name.
func inputFile(t *testing.T, name, text string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// wantLines demands that a stream has exactly these lines.
func wantLines(t *testing.T, conn *pgx.Conn, stream string, want []string) {
	t.Helper()
	rows, _ := conn.Query(t.Context(), "SELECT data FROM "+stream+" ORDER BY entry_id")
	got, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
		return string(row.RawValues()[0]), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("entry %d is %.100q, want %.100q", i+1, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("%d entries, want %d", len(got), len(want))
	}
}

func execute(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
}

// TestLoad_Slow fails if a line is changed, or if a file without lines is accepted.
func TestLoad_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, `CREATE STREAM "My events"`)
	text := "{\"path\":\"C:\\\\temp\"}\r\n\\.\n\n" + strings.Repeat("long ", 1<<20) + "\n\xfflast"
	lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	var zipped, packed bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = z.Write([]byte(text)) // writes to memory do not fail
	_ = z.Close()
	p, _ := zstd.NewWriter(&packed)
	_, _ = p.Write([]byte("\ufeff" + text))
	_ = p.Close()
	files := []string{inputFile(t, "a.jsonl", text), inputFile(t, "empty", ""), inputFile(t, "b", zipped.String()), inputFile(t, "c", packed.String())}
	load := []string{"load", "--dsn", n.dsn(), "My events"}
	launch(t, append(load, files...)...).wantExit(exitOK, "15 lines are in stream My events")
	wantLines(t, conn, `"My events"`, slices.Repeat(lines, 3))
	launch(t, append(load, files...)...).wantExit(exitOK, "has appended nothing", "15 lines are in stream")

	for _, c := range []struct{ name, text, says string }{
		{"utf16", "a\x00b\x00", "utf16: byte 2 is 0"},
		{"long", "\n" + strings.Repeat("x", 16<<20+1), "long: line 2: an entry cannot have more than 16 MiB"},
		{"cut", zipped.String()[:zipped.Len()-9], "the compressed data are cut off"},
	} {
		launch(t, append(load, files[0], inputFile(t, c.name, c.text))...).wantExit(exitRefused, c.says)
	}
	wantLines(t, conn, `"My events"`, slices.Repeat(lines, 3))
	launch(t, append(load, filepath.Join(t.TempDir(), "none"))...).wantExit(exitRefused, "no such file")
	launch(t, "load", "--dsn", n.dsn(), "none", files[0]).wantExit(exitRefused, `"none" does not exist`)
	launch(t, "load", "orders").wantExit(exitRefused, "one or more files")
}

// TestLoadGoesOn_Slow fails if a line is lost or appended twice after the load was killed or
// interrupted, or its node was.
func TestLoadGoesOn_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 3)
	var running []*process
	var hosts []string
	for _, n := range list {
		running = append(running, n.launch(t, "--cluster", clusterFlag(list)))
		hosts = append(hosts, n.sql)
	}
	for i, n := range list {
		n.wantServing(running[i])
	}
	conn := list[2].dial(t)
	execute(t, conn, "CREATE STREAM s WITH (lease = '1s')")
	var lines []string
	for i := range 60_000 {
		lines = append(lines, fmt.Sprintf(`{"n":%d,"filler":"%0200d"}`, i%1000, i))
	}
	// The input is a pipe, so that the load cannot end before the test lets it.
	pipe := filepath.Join(t.TempDir(), "events.jsonl")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Skip(err)
	}
	load := []string{"load", "--dsn", "postgres://app@" + strings.Join(hosts, ",") + "/walle", "s", pipe}
	tail := func() (n int) {
		if err := conn.QueryRow(t.Context(), "SELECT coalesce(max(entry_id), 0) FROM s").Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	// begin starts the load again, writes it the first n lines, and returns once it
	// appends.
	begin := func(n int) (*process, *os.File) {
		from := tail()
		p := launch(t, load...)
		input, err := os.OpenFile(pipe, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { input.Close() })
		write(t, input, lines[:n])
		p.until("appended", func() bool { return tail() > from })
		return p, input
	}

	p, input := begin(20_000)
	p.kill()
	input.Close()
	p, input = begin(40_000)
	if err := p.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	p.wantExit(exitRefused, "interrupted", "To continue: walle load --dsn ")
	input.Close()

	// Entries that another writer appends meanwhile stay in place.
	execute(t, conn, "CLAIM STREAM s", "INSERT INTO s (data) VALUES ('foreign')", "RELEASE STREAM s")
	foreign := tail()
	p, input = begin(50_000)
	running[0].kill()
	write(t, input, lines[50_000:])
	input.Close()
	p.wantExit(exitOK, "60000 lines are in stream s")
	wantLines(t, conn, "s", slices.Insert(lines, foreign-1, "foreign"))
}

func write(t *testing.T, file *os.File, lines []string) {
	t.Helper()
	if _, err := file.WriteString(strings.Join(lines, "\n") + "\n"); err != nil {
		t.Fatal(err)
	}
}

// TestLoadResumes_Slow fails if a load continues with other lines than those with which it began, or cannot find out
// what became of a batch whose answer it has not seen.
func TestLoadResumes_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE ROLE reader", "CREATE ROLE writer")
	for role, rights := range map[string]string{"reader": "SELECT, INSERT", "writer": "INSERT"} {
		execute(t, conn, "CREATE STREAM "+role, "GRANT "+rights+" ON "+role+" TO "+role)
		file := inputFile(t, "events", "one\ntwo\n{")
		load := []string{"load", "--dsn", n.sql + "?role=" + role, role, file}
		launch(t, load...).wantExit(exitRefused, "line 3: the last line is incomplete", "2 lines are in stream")
		forgetAnswer(t, file+".load", 1)
		execute(t, conn, "CLAIM STREAM "+role, "INSERT INTO "+role+" (data) VALUES ('three')", "RELEASE STREAM "+role,
			"TRIM STREAM "+role+" TO 2")
		if err := os.WriteFile(file, []byte("one\nTWO\nthree\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		launch(t, load...).wantExit(exitRefused, "the input has changed")
		if err := os.WriteFile(file, []byte("one\ntwo\nthree\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		launch(t, load...).wantExit(exitOK, "continues after line 2", "3 lines are in stream")
		wantLines(t, conn, role, []string{"two", "three", "three"})
	}
}

// TestLoadColumns_Slow fails if a row is changed, lost or appended twice while its stream is created and altered.
func TestLoadColumns_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	load := func(args ...string) *process { return launch(t, append([]string{"load", "--dsn", n.sql}, args...)...) }
	want := func(rows string) {
		t.Helper()
		var got string
		err := conn.QueryRow(t.Context(), `SELECT string_agg(regexp_replace(s::text, '.*\+00",', '('),
			'' ORDER BY entry_id) FROM s`).Scan(&got)
		if got != rows || err != nil {
			t.Fatalf("%s, %v; want %s", got, err, rows)
		}
	}
	file := inputFile(t, "a.csv", "Sales\n\nZIP;Net amount\n01067;1.234\n10115;2,5\n")
	load("--create", "--dry-run", "s", file).wantExit(exitOK, "net_amount numeric", "2 rows can be loaded")
	load("s", file).wantExit(exitRefused, "does not exist", "--create")
	load("--create", "--key", "zip", "s", file).wantExit(exitOK, "zip text", "2 rows are in stream s")
	load("s", file, inputFile(t, "b.csv", "zip,net_amount\n1,x\n")).wantExit(exitRefused, `line 2, column "net_amount"`)
	load("s", inputFile(t, "c.csv", "zip\n"+strings.Repeat("1", 3000)+"\n")).wantExit(exitRefused, "key", "2704")
	load("--from-line", "2", "s", file).wantExit(exitRefused, "--from-row")
	want("(01067,1234)(10115,2.5)")

	execute(t, conn, "CREATE ROLE writer", "GRANT INSERT ON s TO writer")
	pipe := filepath.Join(t.TempDir(), "rows.csv")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Skip(err)
	}
	begin := func(lines ...string) (*process, *os.File) {
		p := load("--dsn", n.sql+"?role=writer", "s", pipe)
		input, err := os.OpenFile(pipe, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		write(t, input, lines)
		return p, input
	}
	reaches := func(p *process, tail int) {
		p.until("appended", func() bool {
			var id int
			return conn.QueryRow(t.Context(), "SELECT max(entry_id) FROM s").Scan(&id) == nil && id == tail
		})
	}
	p, input := begin("zip,net_amount", "a,1")
	reaches(p, 3)
	execute(t, conn, "ALTER STREAM s RENAME COLUMN zip TO code", "ALTER STREAM s ADD COLUMN zip text DEFAULT 'none'")
	write(t, input, []string{"b,2", "c,3"})
	reaches(p, 5)
	write(t, input, []string{"d,x"})
	p.wantExit(exitRefused, "line 5", "3 rows are in stream s")
	input.Close()

	// After another writer, a role that cannot read terms has to compare the rows.
	forgetAnswer(t, pipe+".load", 3)
	execute(t, conn, "CLAIM STREAM s", "INSERT INTO s (code) VALUES ('other')", "RELEASE STREAM s")
	p, input = begin("code,net_amount", "a,1", "b,2", "c,3", "d,4")
	reaches(p, 7)
	input.Close()
	p.wantExit(exitOK, "continues after row 3", "4 rows are in stream s")
	want("(01067,1234,none)(10115,2.5,none)(a,1,none)(b,2,none)(c,3,none)(other,,none)(d,4,none)")
}

// TestLoadShared_Slow fails if a load into a shared stream repeats or skips rows among those of other writers, or if a backup
// of the stream loses its option or its versions.
func TestLoadShared_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	run := func(command string, args ...string) *process {
		return launch(t, append([]string{command, "--dsn", n.sql}, args...)...)
	}
	want := func(stream, rows string) {
		t.Helper()
		var got string
		err := conn.QueryRow(t.Context(), "SELECT string_agg(k || version, ' ' ORDER BY entry_id) FROM "+stream).Scan(&got)
		if got != rows || err != nil {
			t.Fatalf("%s, %v; want %s", got, err, rows)
		}
	}
	execute(t, conn, "CREATE STREAM s (k text, n numeric(3,1)) WITH (writers = 'any', key = 'k')",
		"INSERT INTO s VALUES ('a', 1.2)", "CREATE STREAM lines WITH (writers = 'any')")
	run("load", "lines", inputFile(t, "lines", "one\ntwo\n")).wantExit(exitOK, "2 lines are in stream lines")
	wantLines(t, conn, "lines", []string{"one", "two"})

	run("load", "--create", "--shared", "--key", "k", "made", inputFile(t, "made", "k,version\na,7\n\na,7\n")).
		wantExit(exitOK, "writers = 'any'", "4 lines: 2 rows, 1 header, 1 skipped empty line")
	want("made", "a1 a2")
	execute(t, conn, "DROP STREAM made")

	// A pipe is checked as it is read, so a bad row stops the load after the others, and leaves its mark.
	pipe := filepath.Join(t.TempDir(), "rows.csv")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Skip(err)
	}
	load := func(last string) *process {
		go os.WriteFile(pipe, []byte("k,n\na,1.23\na,1.23\nb,\n"+last+"\n"), 0o600)
		return run("load", "s", pipe)
	}
	load("c,x").wantExit(exitRefused, "3 rows are in stream s")
	execute(t, conn, "INSERT INTO s VALUES ('b')")
	mark, _ := os.ReadFile(pipe + ".load")
	forgetAnswer(t, pipe+".load", 3)
	load("c,1").wantExit(exitRefused, "cannot tell whether rows 1 to 3", "--from-row 4 leaves them out")
	restoreMark := func() {
		if err := os.WriteFile(pipe+".load", mark, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	restoreMark()
	forgetAnswer(t, pipe+".load", 1)
	load("c,1").wantExit(exitRefused, "cannot tell whether rows 1 to 3", "have the same values")
	restoreMark()
	load("c,x").wantExit(exitRefused, "continues after row 3")
	load("c,1").wantExit(exitOK, "continues after row 3", "4 rows are in stream s")
	want("s", "a1 a2 a3 b1 b2 c1")

	place := t.TempDir()
	run("backup", place).wantExit(exitOK, "2 streams are in")
	launch(t, "verify", "--backup", place).wantExit(exitOK, "verified 2 streams, 8 entries")
	run("restore", place, "--stream", "s", "--as", "again").wantExit(exitOK)
	execute(t, conn, "INSERT INTO again (k, version, n) VALUES ('a', 3, 1.2) ON CONFLICT DO NOTHING",
		"INSERT INTO again (k, version, n) VALUES ('a', 4, 0) ON CONFLICT DO NOTHING")
	want("again", "a1 a2 a3 b1 b2 c1 a4")

	// A load stays with its stream.
	pipe = filepath.Join(t.TempDir(), "lines")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	input, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	loading := run("load", "lines", pipe)
	fmt.Fprintln(input, "three")
	execute(t, conn, "SET statement_timeout = '1min'", "SELECT * FROM tail('lines', 3) LIMIT 1",
		"ALTER STREAM lines RENAME TO old", "CREATE STREAM lines WITH (writers = 'any')")
	fmt.Fprintln(input, "four")
	input.Close()
	loading.wantExit(exitRefused, "is not the one to which the load was appending")
}

// TestLoadNoticesRecovery_Slow fails if a load into a shared stream reports success although a recovery has dropped its lines.
func TestLoadNoticesRecovery_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 4)
	running := make([]*process, len(list))
	for i, n := range list[:3] {
		running[i] = n.launch(t, "--cluster", clusterFlag(list[:3]))
	}
	running[3] = list[3].launch(t, "--join", list[0].peer)
	for i, n := range list {
		n.wantServing(running[i])
	}
	conn := list[0].dial(t)
	insist := func(statement string) { // until the nodes have found each other
		for end := time.Now().Add(patience); ; {
			if _, err := conn.Exec(t.Context(), statement); err == nil {
				return
			} else if client.Code(err) != cannotConnectNow && client.Code(err) != "55000" || time.Now().After(end) {
				t.Fatalf("%s: %v", statement, err)
			}
		}
	}
	execute(t, conn, "SET statement_timeout = '1min'")
	execute(t, list[3].dial(t), "CREATE STREAM s WITH (writers = 'any', members = '{n2,n3,n4}', lease = '500ms')")
	pipe := filepath.Join(t.TempDir(), "lines")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Skip(err)
	}
	input, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	running[1].terminate()
	loading := launch(t, "load", "--dsn", list[0].sql, "s", pipe)
	for i, line := range []string{"lost", "lost too"} { // the second shows that the first has had its answer
		fmt.Fprintln(input, line)
		insist(fmt.Sprintf("SELECT * FROM tail('s', %d) LIMIT 1", i+1))
	}
	running[2].kill()
	running[3].kill()
	list[1].wantServing(list[1].launch(t))
	insist("ALTER STREAM s RECOVER FROM n2")
	fmt.Fprintln(input, "after the recovery")
	input.Close()
	loading.wantExit(exitRefused, "recover")
}

// forgetAnswer changes the mark of a load as if its lines were one batch, whose commit got no answer. first is
// the entry at which the load expected the batch.
func forgetAnswer(t *testing.T, path string, first int) {
	t.Helper()
	var mark map[string]any
	text, _ := os.ReadFile(path)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&mark); err != nil {
		t.Fatal(err)
	}
	pending := mark["runs"].([]any)[0].(map[string]any)
	pending["digest"], pending["lines"] = mark["digest"], mark["lines"]
	pending["line"], pending["entry_id"] = 1, first
	mark["pending"], mark["runs"], mark["lines"], mark["entry_id"] = pending, nil, 0, 0
	text, _ = json.Marshal(mark)
	if err := os.WriteFile(path, append([]byte(`{"inputs":null,`), text[1:]...), 0o600); err != nil {
		t.Fatal(err)
	}
}
