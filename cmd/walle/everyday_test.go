package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	servers "github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/tools/longtest"
)

// shell runs commands in this process, against a cluster of three processes.
type shell struct {
	*testing.T
	nodes []*servers.Node
}

func newShell(t *testing.T) shell {
	cluster := &servers.Cluster{Program: os.Args[0], Dir: t.TempDir()}
	t.Cleanup(func() { _ = cluster.Close() })
	err := cluster.Found(3, func(_ int, n *servers.Node) { n.Env = []string{asProgram + "=1"} })
	if err != nil {
		t.Fatal(err)
	}
	all := cluster.Nodes
	s := shell{t, all}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	const formed = "SELECT 1 / (count(*) = 3)::int FROM walle.nodes WHERE alive AND cluster_version >= 8"
	err = all[0].Await(ctx, func(ctx context.Context) error {
		return s.execute(ctx, nil, io.Discard, "sql", "-c", formed)
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s shell) execute(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	root := rootCommand()
	if !slices.Contains(args, "--dsn") {
		args = append(args, "--dsn", "walle@"+servers.Hosts(s.nodes))
	}
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(io.Discard)
	return root.ExecuteContext(ctx)
}

var spaces = regexp.MustCompile(` +`)

// want runs a command with an input. Its output, and "error: " with its error, must match a pattern as a whole. In the
// pattern, … is any text, and a space is any number of spaces.
func (s shell) want(pattern, input string, args ...string) {
	s.Helper()
	var out strings.Builder
	if err := s.execute(s.Context(), strings.NewReader(input), &out, args...); err != nil {
		fmt.Fprint(&out, "error: ", err)
	}
	pattern = strings.ReplaceAll(spaces.ReplaceAllString(regexp.QuoteMeta(pattern), " +"), "…", ".*")
	if !regexp.MustCompile(`(?s)^ *` + pattern + `\n?$`).MatchString(out.String()) {
		s.Errorf("walle %q printed:\n%s\nwant: %s", args, &out, pattern)
	}
}

// running is a command that does not end by itself.
type running struct {
	*testing.T
	lines *bufio.Scanner
}

func (s shell) start(in io.Reader, args ...string) running {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(s.execute(ctx, in, w, args...))
	}()
	s.Cleanup(func() { cancel(); r.Close(); <-done })
	return running{s.T, bufio.NewScanner(r)}
}

// next demands that the next line, or else the command's error, contains a text.
func (r running) next(want string) {
	r.Helper()
	got := ""
	if r.lines.Scan() {
		got = r.lines.Text()
	} else {
		got = fmt.Sprint("error: ", r.lines.Err())
	}
	if !strings.Contains(got, want) {
		r.Fatalf("got %q, want %q", got, want)
	}
}

func TestEverydayCommands_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	all := newShell(t).nodes
	for _, c := range []struct {
		name string
		test func(shell)
	}{
		{"bytes", testBytes}, {"columns", testColumns}, {"names", testNames}, {"deleting", testDeleting},
		{"sql", testStatements}, {"writers", testWriters}, {"replaced", testReplacedStream},
		{"shared", testSharedStream}, {"consumers", testConsumers}, {"work", testWork},
		{"work controls", testWorkControls}, {"work input", testWorkInput}, {"work on a table", testWorkOnTable},
		{"altering", testAltering}, {"nodes", testNodes}, {"closed pipe", testClosedPipe}, {"lost commit", testLostCommit},
		{"lost commit with a key", testLostCommitWithKey}, {"lost commit with a rival", testLostCommitWithRival},
		{"renamed column", testRenamedColumn}, {"fenced append", testFencedAppend}, {"schema", testSchema},
		{"table", testTable}, {"interrupted pipe", testInterruptedPipe},
		{"table keys", testTableKeys}, {"commands", testCommands}, {"long batch", testLongBatch},
		{"failover", testFailover}, // last, because it kills a node
	} {
		t.Run(c.name, func(t *testing.T) { c.test(shell{t, all}) })
	}
}

// The commands of a service must be readable, and still come out as they went in.
func testCommands(s shell) {
	conn, err := pgx.Connect(s.Context(), "postgres://walle@"+servers.Hosts(s.nodes)+"/walle?walle_client.service=seats")
	if err != nil {
		s.Fatal(err)
	}
	defer conn.Close(s.Context())
	for _, sql := range []string{"CREATE STREAM seats_0 WITH (service = 'seats')", "CLAIM STREAM seats_0",
		`INSERT INTO seats_0 (data) VALUES ('\xff0161'), ('\xff026100f878'), ('\xf8ff'), ('\xfc01'), ('other')`} {
		if _, err := conn.Exec(s.Context(), sql); err != nil {
			s.Fatal(err)
		}
	}
	const first = `{"entry_id":1,…,"data_base64":"/wFh","walle.decoded":{"kind":"names","names":["a"]}}`
	s.want(first+`
{"entry_id":2,…,"data_base64":"/wJhAPh4","walle.decoded":{"kind":"command","name":"a","command":"x"}}
{"entry_id":3,…,"walle.decoded":{"kind":"command","command_base64":"/w=="}}
{"entry_id":4,…,"walle.decoded":{"kind":"snapshot part"}}
{"entry_id":5,…Z","data":"other"}`, "", "tail", "seats_0", "--json")
	s.want("…a\x00…x", "", "tail", "seats_0", "--where", "walle.command_name(data) = 'a'") // a pipe gets the stored bytes

	s.want("created stream seats_copy", "", "stream", "create", "seats_copy")
	s.want("appended entry 1 to seats_copy", strings.Replace(first, "…", `"term":1,"appended_at":"2027-01-01T00:00:00Z"`, 1),
		"append", "seats_copy", "--format", "jsonl")
	s.want(`{"entry_id":1,…Z","data_base64":"/wFh"}`, "", "tail", "seats_copy", "--json")
}

// Bytes must come out as they went in.
func testBytes(s shell) {
	s.want("created stream log", "", "stream", "create", "log", "--retention", "7d")
	s.want("appended 2 entries to log, ids 1 to 2", "", "append", "log", `a\\b`, "")
	s.want(`{"stream":"log","entries":2,"first_entry_id":3,"last_entry_id":4}`, "c\r\nd", "append", "log", "--json")
	s.want("a\\\\b\n\nc\nd", "", "tail", "log")
	s.want("appended entry 5 to log", "\xff\n\x1b", "append", "log", "--whole")
	s.want(`{"entry_id":4,…Z","data":"d"}`+"\n"+`{"entry_id":5,…,"data_base64":"/wob"}`, "",
		"tail", "log", "-n2", "--json")
	s.want("c", "", "tail", "log", "--since", "1h30m", "--where", "data LIKE 'c%' -- comment")
	s.want("", "", "tail", "log", "--since", "2999-01-01")
	s.want("error: --where: …42601…", "", "tail", "log", "--where", "true) OR (true")
	s.want("STREAM ENTRIES LAST ID SIZE COPIES RETENTION WRITER\nlog 5 5 …/3 7d …", "", "stream", "list", "l*")
	s.want("error: line 2: an entry can have at most 16 MiB\nbefore line 2: appended entry 6 to log",
		"e\n"+strings.Repeat("x", 16<<20+1), "append", "log")
}

// Rows must keep their digits and get their defaults, and a bad one must say what was appended.
func testColumns(s shell) {
	const row = `{"c":"ben","n":9007199254740993,"doc":"text","list":[["a\"",null]]}`
	s.want("created stream orders", "", "stream", "create", "orders", "--key", "c",
		"--columns", "c text NOT NULL, n bigint DEFAULT 7, doc jsonb, list text[]")
	s.want("appended entry 1 to orders", "", "append", "orders", "c=a=b")
	s.want("error: line 3: expected a JSON object…\nbefore line 3: appended entry 2 to orders",
		row+"\n\n[]\n", "append", "orders")
	s.want("error: …23502…", "", "append", "orders", `{"c":"atomic"}`, `{"n":1}`)
	s.want(`error: there is no column "x"…c, n, doc, list`, "", "append", "orders", "x=1")
	s.want(`{"c":"a=b","n":7,"doc":null,"list":null}`+"\n"+row, "", "tail", "orders", "--all")
	s.want(`{"c":"a=b",…null}`, "", "tail", "orders", "-n1", "--where", "n < 10")
	s.want("Stream orders\n…Entries 2, ids 1 to 2\n…Key c\n…\nc text NOT NULL -\nn bigint 7\n…REPLICA…n3…", "",
		"stream", "show", "orders")
	s.want("error: …\nHINT: The active nodes are n1, n2, n3.", "", "stream", "create", "wide", "--replicas", "9")
}

// A name must stay a name, in statements, on the screen and in the shell.
func testNames(s shell) {
	for _, name := range []string{"pg_class", "x\"; DROP 'y\x1b"} {
		s.want("created stream …", "", "stream", "create", name)
		s.want("appended entry 1 to …", "", "append", name, "only")
		s.want("only", "", "tail", name)
	}
	s.want(`STREAM…x"; DROP 'y\x1B 1 …`, "", "stream", "list", "x*")
	s.want("stream pg_class already exists", "", "stream", "create", "pg_class", "--if-not-exists")
	for prefix, want := range map[string]string{"pg": "pg_class\n:4\n", "x": ":4\n"} {
		var out strings.Builder
		run([]string{"__complete", "stream", "show", "--dsn", servers.Hosts(s.nodes), prefix}, &out, io.Discard)
		if out.String() != want {
			s.Errorf("%s is completed to %q, want %q", prefix, &out, want)
		}
	}
}

// Nothing must be deleted without --yes, whatever a pipe says.
func testDeleting(s shell) {
	s.want("created stream old", "", "stream", "create", "old")
	s.want("appended 4…", "", "append", "old", "a", "b", "c", "d")
	s.want("error: this would delete 3 entries…--yes to confirm", "y\n", "stream", "trim", "old", "--keep", "1")
	s.want("error: this would drop stream \"old\" with 4 entries…", "y\n", "stream", "drop", "old")
	s.want("nothing to trim in old", "", "stream", "trim", "old", "--before", "7d")
	s.want("error: --to: …ends at id 4…", "", "stream", "trim", "old", "--to", "6", "-y")
	s.want("trimmed 2 entries from old, which now begins at id 3", "", "stream", "trim", "old", "--keep", "2", "-y")
	s.want("error: …\nDETAIL: The lowest entry kept is 3.…", "", "tail", "old", "--from", "2")
	s.want("trimmed 2 entries…", "", "stream", "trim", "old", "--before", "2999-01-01 10:00", "-y")
	s.want("", "", "tail", "old")
	s.want("…", "", "sql", "-c", "CLAIM STREAM old WITH (token = 't', attempt = 1, lease = '1h')")
	s.want("error: the stream is in use, and only --force…55006…", "", "stream", "drop", "old", "--yes")
	s.want("…", "", "sql", "-c", "CLAIM STREAM old WITH (token = 't', attempt = 2, lease = '1h')", "-c", "RELEASE STREAM old",
		"-c", "CLAIM STREAM old WITH (renew = 'client', lease = '2s')")
	s.want("dropped stream old", "", "stream", "drop", "old", "--yes", "--force")
	s.want("stream old does not exist", "", "stream", "drop", "old", "--if-exists")
	s.want("error: …42P01…", "", "stream", "show", "old")
}

// Statements must share a session, copy in both directions, and stop at the first error.
func testStatements(s shell) {
	s.want("CREATE STREAM\nstream…\nCOPY 2\none\ntwo", "one\ntwo\n",
		"sql", "-c", "CREATE STREAM q", "-c", "CLAIM STREAM q",
		"-c", "COPY q FROM STDIN (FORMAT lines)", "-c", "COPY q TO STDOUT (FORMAT lines)")
	s.want(`{"n":9223372036854775807}`+"\nerror: …22012…", "", "sql", "--json",
		"-c", "SELECT 9223372036854775807 AS n; SELECT 1/0", "-c", "DROP STREAM q")
	s.want("BEGIN\nerror: the transaction was not committed…", "", "sql", "-c", "BEGIN")
	s.start(nil, "sql", "--json", "-c", "TAIL STREAM q FROM 2").next(`"entry_id":2`)
}

// A line must be appended as soon as it arrives, and its writer must be seen to come and go.
func testWriters(s shell) {
	s.want("created stream jobs", "", "stream", "create", "jobs")
	watch := s.start(nil, "leader", "jobs", "--watch", "--json")
	watch.next(`"writer":null`)
	in, typed := io.Pipe()
	appending := s.start(in, "append", "jobs")
	watch.next(`"writer":"walle append"`)
	s.start(nil, "leader", "--watch", "--json").next(`"stream":"jobs"`)
	s.want("STREAM LEADER TERM NODE LEASE SINCE STANDBYS\njobs walle append …", "", "leader", "jobs")
	s.want("error: …55P03…walle append…", "", "append", "jobs", "rival", "--wait", "0")
	fmt.Fprintln(typed, "first")
	s.start(nil, "tail", "-f", "jobs").next("first")
	typed.Close()
	appending.next("appended entry 1 to jobs")
	watch.next(`"writer":null`)
}

// Two commands must append to a shared stream at the same time, with or without versions.
func testSharedStream(s shell) {
	s.want("created stream carts", "", "stream", "create", "carts", "--shared", "--columns", "cart text", "--key", "cart")
	in, typed := io.Pipe()
	appending := s.start(in, "append", "carts")
	fmt.Fprintln(typed, `{"cart":"a"}`)
	s.start(nil, "tail", "-f", "carts").next(`"version":1`)
	s.want("appended 2 entries to carts, ids 2 to 3", "", "append", "carts", `{"cart":"a","version":2}`, `{"cart":"a"}`)
	s.want("error: …23505…The current version is 3.…", "", "append", "carts", "cart=a", "version=2")
	typed.Close()
	appending.next("appended entry 1 to carts")
	s.want("STREAM…any (shared)", "", "stream", "list", "carts")

	// A command stays with its stream.
	in, typed = io.Pipe()
	appending = s.start(in, "append", "carts")
	fmt.Fprintln(typed, `{"cart":"b"}`)
	s.want("…", "", "sql", "-c", "SELECT * FROM tail('carts', 4) LIMIT 1",
		"-c", "ALTER STREAM carts RENAME TO carts_old",
		"-c", "CREATE STREAM carts (cart text) WITH (writers = 'any', key = 'cart')")
	fmt.Fprintln(typed, `{"cart":"c"}`)
	typed.Close()
	appending.next("has passed to another stream")
}

// A consumer must be listed with its lag, and keep its stream from being dropped by accident.
func testConsumers(s shell) {
	s.want("created stream bills", "", "stream", "create", "bills")
	s.want("appended…", "", "append", "bills", "a", "b", "c")
	s.want("…", "", "sql", "-c", "CREATE CONSUMER payer ON bills", "-c", "CLAIM CONSUMER payer",
		"-c", "ACK CONSUMER payer TO 1")
	s.want("CONSUMER STREAM POSITION LAG STATE ACKNOWLEDGED READER\npayer bills 1 2 …", "", "consumer", "list")
	s.want(`{"name":"payer","stream":"bills","entry_id":1,"lag":2,…}`, "", "consumer", "list", "bills", "--json")
	s.want("…\npayer bills 1 2 …", "", "stream", "show", "bills")
	s.want("error: this would delete 1 entry from stream \"bills\", ids 1 to 1; add…", "", "stream", "trim", "bills", "--to", "2")
	s.want("error: this would delete…, and make consumer \"payer\" lost; add…", "", "stream", "trim", "bills", "--to", "3")
	s.want("error: --before: m may be meant…", "", "stream", "trim", "bills", "--before", "6m", "-y")
	s.want("…", "", "consumer", "alter", "payer", "--hold")
	s.want("error: …held from entry 2 on…add --force.…", "", "stream", "trim", "bills", "--to", "3", "-y")
	s.want("trimmed 2 entries…", "", "stream", "trim", "bills", "--to", "3", "-y", "--force")
	s.want("error: this would drop…1 entry, and consumer \"payer\"; add…", "", "stream", "drop", "bills", "--cascade")
	s.want("error: the stream has consumers, which --cascade…", "", "stream", "drop", "bills", "-y")
	s.want("dropped stream bills", "", "stream", "drop", "bills", "-y", "--cascade")
	s.want("error: …42P01…", "", "consumer", "list", "bills")
}

// A follower must not continue in another stream that has got the name.
func testReplacedStream(s shell) {
	s.want("created stream was", "", "stream", "create", "was")
	s.want("appended…", "", "append", "was", "a", "b")
	reader := s.start(nil, "tail", "-f", "was")
	reader.next("a") // it now waits to print b
	s.want("…", "", "sql", "-c", "DROP STREAM was", "-c", "CREATE STREAM was")
	s.want("appended…", "", "append", "was", "x", "y", "z")
	reader.next("b")
	reader.next(`error: the name "was" has passed to another stream`)
}

// Options must change only as given, and a retention only with --yes.
func testAltering(s shell) {
	s.want("created stream tuned", "", "stream", "create", "tuned", "--retention-bytes", "1GB")
	s.want("altered stream tuned", "", "stream", "alter", "tuned", "--lease", "3s", "--with", "max_lease=1min")
	s.want("error: this would delete…beyond retention = 7d…--yes…", "", "stream", "alter", "tuned", "--retention", "7d")
	s.want(`{…"lease_ms":3000,…"retention_ms":null,…}`, "", "stream", "list", "tuned", "--json")
	s.want(`{"altered":true,"stream":"tuned"}`, "", "stream", "alter", "tuned", "--retention", "7d", "-y", "--json")
	s.want("altered stream tuned", "", "stream", "alter", "tuned", "--reset", "lease,retention-bytes")
	s.want("…\nLease 10s\nRetention 7d\n…", "", "stream", "show", "tuned")
	s.want("error: give an option…", "", "stream", "alter", "tuned")
	s.want("error: --reset cannot be combined…", "", "stream", "alter", "tuned", "--reset", "lease", "--replicas", "1")
	s.want("error: …42P01…", "", "stream", "alter", "untuned", "--lease", "3s")
}

// The nodes must be listed with the same fields for every script, and as JSON.
func testNodes(s shell) {
	s.want("NODE STATE ALIVE STREAMS REGION ZONE ADDRESS VERSION\nn1 active true … "+s.nodes[0].SQL+" …", "", "node", "list")
	s.want(`{"name":"n1",…"alive":true,…}`+"\n"+`{"name":"n2",…}`+"\n"+`{"name":"n3",…}`, "", "node", "list", "--json")
	s.want(`{"node":"n3","state":"active"}`, "", "node", "cancel", "n3", "--json")
}

// A command whose node dies while its input is quiet must go on at another node, without waiting for its own lease.
func testFailover(s shell) {
	claimed, shared := startAppending(s, "claimed", "--lease=1h"), startAppending(s, "unclaimed", "--shared")
	testTailFailover(s)
	claimed()
	shared()
}

// A follower whose node dies must print every match once, in order.
func testTailFailover(s shell) {
	s.want("created stream numbers", "", "stream", "create", "numbers", "--columns", "n int")
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	conn, err := pgx.Connect(ctx, "postgres://walle@"+s.nodes[1].SQL+"/walle?sslmode=disable")
	if err != nil {
		s.Fatal(err)
	}
	defer conn.Close(ctx)
	reader := s.start(nil, "tail", "-f", "--all", "--json", "--where", "n % 2 = 0", "numbers")
	statement := "CLAIM STREAM numbers; "
	for first := 1; first < 300; first += 100 {
		statement += fmt.Sprintf("INSERT INTO numbers SELECT generate_series(%d, %d)", first, first+99)
		if _, err := conn.Exec(ctx, statement); err != nil {
			s.Fatal(err)
		}
		for n := first + 1; n < first+100; n += 2 {
			reader.next(fmt.Sprintf(`"n":%d}`, n))
			if n == 150 {
				s.nodes[0].Kill()
			}
		}
		statement = ""
	}
}
