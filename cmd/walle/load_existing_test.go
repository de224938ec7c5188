package main

import (
	"fmt"
	"os"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// A file that overlaps with a stream must be loadable as the error says, and then add only the missing keys.
func TestLoadSkipsExistingKeys_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE STREAM sales (id int PRIMARY KEY, data text) WITH (writers = 'any')",
		"INSERT INTO sales VALUES (71, 'apples')", "CREATE STREAM plain (id int, data text)")
	file := inputFile(t, "sales.csv", "id,data\n69,figs\n71,other\n70,plums\n69,again\n")
	launch(t, "load", "--dsn", n.dsn(), "sales", file).wantExit(exitRefused, "add --skip-existing")
	for _, says := range []string{"2 rows were appended to stream sales, and 2 keys", "0 rows were appended"} {
		launch(t, "load", "--dsn", n.dsn(), "--skip-existing", "sales", file).wantExit(exitOK, says)
		wantLines(t, conn, "sales", []string{"apples", "figs", "plums"})
	}
	if _, err := os.Stat(file + ".load"); err == nil {
		t.Error("the mark of the failed load is left")
	}
	launch(t, "load", "--dsn", n.dsn(), "--skip-existing", "plain", file).wantExit(exitRefused, "PRIMARY KEY or UNIQUE")
}

// A counter that is behind must not make new rows look like repeats, whichever of the given keys other rows repeat.
func TestLoadBehindCounter_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE TABLE paid (id bigserial PRIMARY KEY, data text NOT NULL UNIQUE, receipt int UNIQUE)")
	load := func(text string, flags ...string) *process {
		return launch(t, append([]string{"load", "--dsn", n.dsn(), "paid", inputFile(t, "paid.csv", text)}, flags...)...)
	}
	const setval = "SELECT setval(pg_get_serial_sequence('paid', 'id'), max(id)) FROM paid"
	var want []string
	for i := 1; i <= 20; i++ {
		execute(t, conn, fmt.Sprintf("INSERT INTO paid VALUES (%d, 'old%[1]d', %[1]d)", i))
		want = append(want, fmt.Sprint("old", i))
	}

	const today = "data,receipt\na,101\nold1,102\nb,2\nc,\nd,101\ne,103\n"
	load("data\nnew\n").wantExit(exitRefused, "setval")
	load(today, "--skip-existing").wantExit(exitRefused, "setval")
	wantLines(t, conn, "paid", want)
	execute(t, conn, setval)
	load(today, "--skip-existing").wantExit(exitOK, "3 rows were appended to stream paid, and 3 keys")
	wantLines(t, conn, "paid", append(want, "a", "c", "e"))
}

// The counter must continue after the numbers that a load gives, and never move back. A role that may not move it must
// append nothing.
func TestLoadMovesCounter_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE TABLE paid (id serial PRIMARY KEY, data text)", "CREATE ROLE clerk", "GRANT INSERT ON paid TO clerk")
	load := func(role, text string) *process {
		return launch(t, "load", "--dsn", n.sql+"?role="+role, "paid", inputFile(t, "paid.csv", text))
	}
	load("clerk", "id,data\n300,a\n").wantExit(exitRefused, "42501", "SELECT setval(pg_get_serial_sequence('paid', 'id'), 300)")
	load("none", "id,data\n300,a\n-5,b\n").wantExit(exitOK)
	load("clerk", "id,data\n7,c\n").wantExit(exitOK)
	var id int
	if err := conn.QueryRow(t.Context(), "INSERT INTO paid (data) VALUES ('d') RETURNING id").Scan(&id); err != nil || id <= 300 {
		t.Errorf("the counter draws %d, %v", id, err)
	}
	wantLines(t, conn, "paid", []string{"a", "b", "c", "d"})
	load("none", "id,data\n2147483647,last\n").wantExit(exitOK)
	load("none", "id,data\n8,e\n").wantExit(exitOK)
}
