package main

import (
	"html"
	"os"
	"os/exec"
	"strings"
	"testing"

	servers "github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/partitiontest"
)

// Node n1 is cut off, and has missed a row of orders and the stream late. A command or a console that lists it first must
// get everything from another node. With n1 alone, it must fail or say what may be missing, and a rescue must work.
func TestFirstHostIsCutOff_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := partitiontest.Start(t, os.Args[0], asProgram+"=1")
	all, first, others := shell{t, c.Nodes}, shell{t, c.Nodes[:1]}, shell{t, c.Nodes[1:]}
	writer := nodeArgs{sql: c.Nodes[1].SQL}.dial(t)
	execute(t, writer, "CREATE STREAM orders (item text)", "CREATE CONSUMER mailer ON orders WITH (readers = 'any')",
		"CLAIM STREAM orders WITH (writer = 'anna', lease = '10min')", "INSERT INTO orders VALUES ('early')")
	partitiontest.Await(t, c.Nodes[0], "SELECT count(*) = 1 FROM orders")
	console := visit(launch(t, "console", "--dsn", partitiontest.URL(c.Nodes...)))
	console.want("on n1", "GET /panel/entries", "stream", "orders")

	c.CutOffFirst()
	execute(t, writer, "INSERT INTO orders VALUES ('missed')")
	others.want("created stream late", "", "stream", "create", "late")
	partitiontest.Await(t, c.Nodes[0], "SELECT current_setting('transaction_read_only') = 'on'")

	t.Run("commands skip it", func(t *testing.T) {
		s := shell{t, all.nodes}
		s.want("STREAM…\nlate …\norders 2 2 …anna on n2, term 1", "", "stream", "list")
		s.want("STREAM…\norders anna 1 n2 …", "", "leader", "orders")
	})
	t.Run("commands leave it", func(t *testing.T) { commandsLeaveFirst(shell{t, all.nodes}) })
	t.Run("the console leaves it", func(t *testing.T) {
		export := console.ask("GET /export", "stream", "orders", "format", "jsonl", "order", "oldest")
		if !strings.Contains(export, `"early"}`) || !strings.HasSuffix(export, `"missed"}`+"\n") {
			t.Errorf("the export is %s", export)
		}
	})
	t.Run("alone", func(t *testing.T) { commandsOnFirst(shell{t, first.nodes}) })
	t.Run("pg_dump", func(t *testing.T) { dumpOfFirst(t, c.Nodes[0]) })

	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	consoleWithoutMajority(console)
}

// commandsLeaveFirst uses sessions that n1 does not tell that it is cut off, as in the first seconds.
func commandsLeaveFirst(s shell) {
	dsn := partitiontest.URL(s.nodes...) + "&append_timeout=0"
	want := func(pattern string, args ...string) {
		s.Helper()
		s.want(pattern, "", append(args, "--dsn", dsn)...)
	}
	want("item\nearly\nmissed", "sql", "-c", "SELECT item FROM orders")
	want("early\nmissed", "sql", "-c", "COPY orders TO STDOUT")
	want("early\nmissed", "tail", "orders")
	want("Stream late\n…", "stream", "show", "late")
	want("Consumer mailer\n…Lag 2\n…", "consumer", "show", "mailer")
	want("appended entry 1 to late", "append", "late", "x")
	want("…1 line…", "load", "late", inputFile(s.T, "lines", "y\n"))
	want("2 streams are in …; 4 entries were new…", "backup", s.TempDir())
	// On another node, the second statement would lack the setting.
	want("SET\n…57P03…", "sql", "-c", "SET TimeZone = 'Asia/Tokyo'", "-c", "SELECT item FROM orders")
	want("SET\n…57P03…", "sql", "-c", "SET TimeZone = 'Asia/Tokyo'; SELECT item FROM orders")
}

func commandsOnFirst(s shell) {
	s.want("DOWN…The majority is lost…may lack recent streams…", "", "status")
	s.want("…57P03…", "", "sql", "-c", "SELECT item FROM orders")
	s.want("error: …57P03…", "", "backup", s.TempDir())
	s.want("SET\nearly", "", "sql", "-c", "SET read_consistency = 'local'", "-c", "COPY orders TO STDOUT")
}

// dumpOfFirst follows docs/operations/recovery.md.
func dumpOfFirst(t *testing.T, n *servers.Node) {
	dump := func(options string) (string, error) {
		cmd := exec.Command(installed.Client(t, "pg_dump"), "--no-owner", "--no-privileges", partitiontest.URL(n))
		cmd.Env = append(cmd.Environ(), "PGOPTIONS="+options)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := dump(""); err == nil || !strings.Contains(out, "cannot tell the state of the cluster") {
		t.Errorf("a default dump ends with %v:\n%s", err, out)
	}
	if out, err := dump("-c read_consistency=local"); err != nil || !strings.Contains(out, "early\n\\.\n") {
		t.Errorf("a local dump ends with %v:\n%s", err, out)
	}
}

func consoleWithoutMajority(v visitor) {
	const lagging = "Acknowledged entries may be missing"
	for _, body := range []string{
		v.want(lagging, "GET /panel/entries", "stream", "orders"),
		v.want(lagging, "POST /panel/result", "sql", "SELECT item FROM orders"),
		v.want("It may lack acknowledged", "GET /panel/entries", "stream", "orders", "local", "1"),
	} {
		if !strings.Contains(body, "early") {
			v.t.Errorf("the panel lacks the entry that n1 has: %s", body)
		}
	}
	v.want("57P03", "POST /panel/result", "sql", "SELECT item FROM orders", "write", "on")

	const offer = "/export?format=csv&local=1&stream=orders"
	if refusal := v.want("Nothing was exported", "GET /export", "stream", "orders", "format", "csv"); !strings.Contains(html.UnescapeString(refusal), offer) {
		v.t.Errorf("the page does not offer the node's own copy: %s", refusal)
	}
	response, err := v.client.Get(v.home + offer)
	if err != nil {
		v.t.Fatal(err)
	}
	defer response.Body.Close()
	if name := response.Header.Get("Content-Disposition"); name != "attachment; filename=orders.partial-n1.csv" {
		v.t.Errorf("the file is %s", name)
	}
	v.want(`,"early"`+"\r\n", "GET /export", "stream", "orders", "format", "csv", "local", "1")
}
