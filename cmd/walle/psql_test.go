package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// walle sql must set the variables of psql that its user has not set, and no others.
func TestSQL_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, value := range map[string]string{"PGHOST": "", "PGPORT": "7442", "PGUSER": "", "PGDATABASE": ""} {
		t.Setenv(name, value)
	}
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	launch(t, "sql").wantExit(exitRefused, "psql is not installed")

	script := "#!/bin/sh\necho \"$PGUSER at $PGHOST:$PGPORT/$PGDATABASE, options: $*\"\n"
	if err := os.WriteFile(filepath.Join(dir, "psql"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	launch(t, "sql").wantExit(exitOK, "walle at 127.0.0.1:7442/walle, options: \n")
	for _, flag := range []string{"--dsn", "--"} {
		launch(t, "sql", flag, "postgres://:secret@h/d").wantExit(exitOK, "options: --dbname dbname='d' host='h'\n")
	}
	launch(t, "sql", "--dsn", "postgres://h:port").wantExit(exitNoConnection, "expected host:port")
	launch(t, "sql", "-c", "SELECT 1", "--", "-At").wantExit(exitOK, "options: -At -c SELECT 1\n")
	launch(t, "sql", "-c", "BAD", "-c", "GOOD", "--", "-At").wantExit(exitOK, "options: --set=ON_ERROR_STOP=1 -At -c BAD -c GOOD\n")
	launch(t, "sql", "-A").wantExit(exitRefused, "options of psql come after --")

	// psql takes its arguments for a database and a role, so it would succeed without running them.
	launch(t, "sql", "host=h port=1", "anna").wantExit(exitOK, "options: host=h port=1 anna\n")
	launch(t, "sql", "--dsn", "h", "CREATE STREAM s").wantExit(exitRefused, "needs -c")
	launch(t, "sql", "--dsn", "h", "TABLE", "s").wantExit(exitRefused, "needs -c")
	launch(t, "sql", "-c", "BEGIN", "SELECT 1").wantExit(exitRefused, "needs -c")
	launch(t, "sql", "--dsn", "h", "schema.sql").wantExit(exitRefused, "sql -f FILE")
}
