package main

import (
	"context"
	"fmt"
	"testing"
)

// TestLoadLostCommit fails if a load into a shared stream doubles or skips a batch whose COMMIT gets no answer, or if it
// silently takes equal entries for its own.
func TestLoadLostCommit(t *testing.T) {
	t.Parallel()
	n := nodes(t, 1)[0]
	n.wantServing(n.launch(t, n.alone()...))
	conn := n.dial(t)
	for i, c := range []struct {
		column, strict string
		late           bool // the COMMIT arrives after the load has ended
		exit           int
		says           string
	}{
		{"id int", "on", true, exitOK, "2 rows are in stream"},
		{"id int PRIMARY KEY", "on", false, exitOK, "2 rows are in stream"},
		{"id int", "off", false, exitOK, "count as loaded: entries 1 to 2 have the same values"},
		{"id int", "on", false, exitRefused, "cannot tell whether rows 1 to 2"},
	} {
		name := fmt.Sprint("cut", i)
		execute(t, conn, fmt.Sprintf("CREATE STREAM %s (%s) WITH (writers = 'any')", name, c.column))
		answered := make(chan struct{})
		proxy := &cutter{node: n.sql, delivered: true, meanwhile: func() { close(answered) }}
		held, release := context.WithCancel(t.Context())
		if c.late {
			proxy.holdUntil = held.Done()
		}
		dsn := fmt.Sprintf("postgres://walle@%s/walle?strict=%s", proxy.listen(t), c.strict)
		launch(t, "load", "--dsn", dsn, name, inputFile(t, name+".csv", "id\n1\n2\n")).wantExit(c.exit, c.says)
		release()
		<-answered
		var rows int
		if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM "+name).Scan(&rows); err != nil || rows != 2 {
			t.Errorf("%+v: %d rows, %v", c, rows, err)
		}
	}
}
