package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestLoadLostCommit_Slow fails if a load into a shared stream doubles or skips a batch whose COMMIT gets no answer, or if it
// takes equal entries for its own.
func TestLoadLostCommit_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	for i, c := range []struct {
		column string
		late   bool // the COMMIT arrives after the load has ended
		exit   int
		says   string
	}{
		{"id int", true, exitOK, "2 rows are in stream"},
		{"id int PRIMARY KEY", false, exitOK, "2 rows are in stream"},
		{"id int", false, exitRefused, "cannot tell whether rows 1 to 2"},
	} {
		name := fmt.Sprint("cut", i)
		execute(t, conn, fmt.Sprintf("CREATE STREAM %s (%s) WITH (writers = 'any')", name, c.column))
		answered := make(chan struct{})
		proxy := &cutter{node: n.sql, delivered: true, meanwhile: func() { close(answered) }}
		held, release := context.WithCancel(t.Context())
		if c.late {
			proxy.holdUntil = held.Done()
		}
		launch(t, "load", "--dsn", proxy.listen(t), name, inputFile(t, name+".csv", "id\n1\n2\n")).wantExit(c.exit, c.says)
		release()
		<-answered
		var rows int
		if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM "+name).Scan(&rows); err != nil || rows != 2 {
			t.Errorf("%+v: %d rows, %v", c, rows, err)
		}
	}
}

// TestLoadLostCommitAndNewDefault_Slow fails if a load sends a batch again because it has looked for it with another default.
func TestLoadLostCommitAndNewDefault_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	execute(t, conn, "CREATE STREAM s (id int) WITH (writers = 'any')")
	proxy := &cutter{node: n.sql, delivered: true, meanwhile: func() {
		execute(t, conn, "ALTER STREAM s ADD state text, ALTER state SET DEFAULT 'new'")
	}}
	load := []string{"load", "--dsn", proxy.listen(t), "s", inputFile(t, "s.csv", "id\n1\n2\n")}
	for range 2 {
		launch(t, load...).wantExit(exitRefused, "cannot tell whether rows 1 to 2")
	}
}

// TestLoadResumesWithOtherColumns_Slow fails if a load takes a change of columns for lost entries, or for another input.
func TestLoadResumesWithOtherColumns_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	for i, c := range []struct{ writers, change, from string }{
		{"one", "state SET DEFAULT 'new'", ""}, {"any", "state SET DEFAULT 'new'", ""}, {"any", "id TYPE bigint", "2"},
	} {
		name := fmt.Sprint("s", i)
		execute(t, conn, fmt.Sprintf("CREATE STREAM %s (id int, state text) WITH (writers = '%s')", name, c.writers))
		load := []string{"load", "--dsn", n.sql, "--resume", filepath.Join(t.TempDir(), "progress"), name}
		pipe := filepath.Join(t.TempDir(), "pipe")
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Skip(err)
		}
		input, err := os.OpenFile(pipe, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer input.Close()
		write(t, input, []string{`{"id":1}`})
		p := launch(t, append(load, pipe)...)
		p.until("appended a row", func() bool { return conn.QueryRow(t.Context(), "SELECT id FROM "+name).Scan(new(int)) == nil })
		write(t, input, []string{`{"id":"two"}`})
		p.wantExit(exitRefused, "line 2")
		execute(t, conn, "ALTER STREAM "+name+" ALTER "+c.change)
		load = append(load, inputFile(t, "mended.jsonl", "{\"id\":1}\n{\"id\":2}\n"))
		if c.from != "" {
			launch(t, load...).wantExit(exitRefused, "--from-row "+c.from+" continues")
			load = append(load, "--from-row", c.from)
		}
		launch(t, load...).wantExit(exitOK, "in stream")
		var ids string
		if err := conn.QueryRow(t.Context(), "SELECT array_agg(id)::text FROM "+name).Scan(&ids); err != nil || ids != "{1,2}" {
			t.Errorf("%+v: the stream has %s, %v", c, ids, err)
		}
	}
}

// TestLoadSkipsItsOwnLease_Slow fails if a load waits for the lease of its lost session, or leaves one behind.
func TestLoadSkipsItsOwnLease_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	for _, delivered := range []bool{true, false} {
		name := fmt.Sprint("delivered_", delivered)
		execute(t, conn, "CREATE STREAM "+name+" WITH (lease = '1h')")
		proxy := &cutter{node: n.sql, delivered: delivered, meanwhile: func() {}}
		launch(t, "load", "--dsn", proxy.listen(t), name, inputFile(t, name, "a\nb\n")).wantExit(exitOK, "2 lines are in stream")
		wantLines(t, conn, name, []string{"a", "b"})
		execute(t, conn, "CLAIM STREAM "+name+" NOWAIT")
	}
}
