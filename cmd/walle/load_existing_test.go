package main

import (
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
