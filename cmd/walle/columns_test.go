package main

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestLoadWhileColumnsChange_Slow fails if a running load puts a value into another column, or replaces it by a new default.
func TestLoadWhileColumnsChange_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	for i, c := range []struct{ writers, first, change string }{
		{"one", "text", "DROP a, ADD d text"}, {"any", "text", "DROP a, ADD d text"},
		{"one", "text", "DROP a"}, {"any", "int", "ALTER a TYPE bigint"},
	} {
		name, pipe := fmt.Sprint("s", i), filepath.Join(t.TempDir(), "rows.csv")
		execute(t, conn, fmt.Sprintf("CREATE STREAM %s (a %s, b text DEFAULT 'old') WITH (writers = '%s')", name, c.first, c.writers))
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Skip(err)
		}
		p := launch(t, "load", "--dsn", n.sql, name, pipe)
		input, err := os.OpenFile(pipe, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer input.Close()
		has := func(want string) {
			p.until("appended "+want, func() bool {
				var got string
				return conn.QueryRow(t.Context(), "SELECT string_agg(b, ' ') FROM "+name).Scan(&got) == nil && got == want
			})
		}
		write(t, input, []string{"a,b", "1,old"})
		has("old")
		execute(t, conn, "ALTER STREAM "+name+" ALTER b SET DEFAULT 'new', ADD c text")
		write(t, input, []string{"2,old", "3,old"})
		has("old old old")
		execute(t, conn, "ALTER STREAM "+name+" "+c.change)
		write(t, input, []string{"4,old"})
		p.wantExit(exitRefused, "has other columns")
	}
}
