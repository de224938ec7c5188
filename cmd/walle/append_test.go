package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// cutter passes connections on to a node, and cuts the first one that commits.
type cutter struct {
	node      string
	delivered bool            // the node gets the COMMIT, and only its answer is lost
	meanwhile func()          // runs before the client notices
	holdUntil <-chan struct{} // if set, the client notices at once, and the COMMIT waits for this
	once      sync.Once
}

// listen returns the cutter's address.
func (c *cutter) listen(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var sessions sync.WaitGroup
	t.Cleanup(func() { l.Close(); sessions.Wait() })
	sessions.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			sessions.Go(func() { c.serve(client) })
		}
	})
	return l.Addr().String()
}

func (c *cutter) serve(client net.Conn) {
	defer client.Close()
	node, err := net.Dial("tcp", c.node)
	if err != nil {
		return
	}
	defer node.Close()
	var cut atomic.Bool
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		pass(client, node, func([]byte) bool { return cut.Load() })
		if !cut.Load() {
			client.Close()
		}
	}()
	commit := pass(node, client, func(sent []byte) (first bool) {
		if bytes.HasPrefix(sent, []byte("Q")) && bytes.Contains(sent, []byte("COMMIT")) && !bytes.Contains(sent, []byte("BEGIN")) {
			c.once.Do(func() { first = true })
		}
		return first
	})
	if commit == nil {
		return
	}
	cut.Store(true)
	if c.holdUntil != nil {
		client.Close()
		<-c.holdUntil
	}
	if c.delivered {
		_, _ = node.Write(commit)
		<-answered
	}
	node.Close()
	c.meanwhile()
}

// pass copies data, and returns the first that it is told to withhold.
func pass(to io.Writer, from io.Reader, withhold func([]byte) bool) []byte {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return nil
		}
		if withhold(buf[:n]) {
			return buf[:n]
		}
		_, _ = to.Write(buf[:n]) // the next read fails too
	}
}

// Lines whose COMMIT gets no answer must be in the stream once, whether it has arrived or not, and whatever another
// writer does meanwhile.
func testLostCommit(s shell) {
	s.want("CREATE ROLE", "", "sql", "-c", "CREATE ROLE producer")
	const three, ambiguous = "appended 3 entries to …", "error: lines 1 to 3: the outcome is unknown…entries 1 to 3…"
	for i, c := range []struct {
		options, role string
		delivered     bool
		rival         []string // what another writer appends meanwhile
		says, has     string
	}{
		{"WITH (lease = '1h')", "walle", true, nil, three + "ids 1 to 3", "a\nb\nc"},
		{"WITH (lease = '1h')", "walle", false, nil, three + "ids 1 to 3", "a\nb\nc"},
		{"WITH (lease = '1h')", "producer", true, nil, three + "ids 1 to 3", "a\nb\nc"},
		{"WITH (lease = '2s')", "walle", true, []string{"x"}, three + "ids 1 to 3", "a\nb\nc\nx"},
		{"WITH (lease = '2s')", "walle", false, []string{"a", "b", "c"}, three + "ids 4 to 6", "a\nb\nc\na\nb\nc"},
		{"WITH (writers = 'any')", "walle", true, []string{"x"}, ambiguous, "a\nb\nc\nx"},
		{"WITH (writers = 'any')", "walle", false, []string{"a", "b", "c"}, ambiguous, "a\nb\nc"},
		{"WITH (writers = 'any')", "walle", false, []string{"a", "b", "x"}, three + "ids 4 to 6", "a\nb\nx\na\nb\nc"},
		{"WITH (writers = 'any')", "producer", true, nil, "error: lines 1 to 3: the outcome is unknown…SELECT…", "a\nb\nc"},
	} {
		s.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			s, name := shell{t, s.nodes}, fmt.Sprint("cut", i)
			s.want("…", "", "sql", "-c", "CREATE STREAM "+name+" "+c.options,
				"-c", "GRANT INSERT ON "+name+" TO producer")
			proxy := &cutter{node: s.nodes[0].SQL, delivered: c.delivered, meanwhile: func() {
				if c.rival != nil {
					s.want("appended…", "", append([]string{"append", name, "--wait", patience.String()}, c.rival...)...)
				}
			}}
			dsn := fmt.Sprintf("postgres://walle@%s/walle?role=%s", proxy.listen(t), c.role)
			s.want(c.says, "a\nb\nc\n", "append", name, "--dsn", dsn)
			s.want(c.has, "", "tail", name)
		})
	}
}

// A batch takes several INSERTs, some of which repeat the previous statement. All its rows must arrive once and in order,
// each with its own defaults, also if the COMMIT gets no answer.
func testLongBatch(s shell) {
	var lines, want []string
	for i := range 1000 {
		line, note := fmt.Sprintf(`{"id":%d,"note":"n%d"}`, i, i), fmt.Sprint("n", i)
		if i == 450 || i == 551 {
			line, note = fmt.Sprintf(`{"id":%d}`, i), "none"
		}
		lines, want = append(lines, line), append(want, fmt.Sprintf(`{"id":%d,"note":%q}`, i, note))
	}
	for kind, id := range map[string]string{"STREAM": "int", "TABLE": "int PRIMARY KEY"} {
		for _, delivered := range []bool{false, true} {
			name := strings.ToLower(fmt.Sprint("long_", kind, "_", delivered))
			s.want("…", "", "sql", "-c", fmt.Sprintf("CREATE %s %s (id %s, note text DEFAULT 'none')", kind, name, id))
			proxy := &cutter{node: s.nodes[0].SQL, delivered: delivered, meanwhile: func() {}}
			dsn := fmt.Sprintf("postgres://walle@%s/walle", proxy.listen(s.T))
			s.want("appended 1,000 entries to …ids 1 to 1000", strings.Join(lines, "\n")+"\n", "append", name, "--dsn", dsn)
			s.want(strings.Join(want, "\n"), "", "tail", "--all", name)
		}
	}
}

// A unique key or a version shows that the entries with the values of a lost COMMIT are the command's own.
func testLostCommitWithKey(s shell) {
	for name, c := range map[string]struct{ definition, line string }{
		"unique_key": {"(id int PRIMARY KEY) WITH (writers = 'any')", `{"id": 7}`},
		"versions":   {"(id int) WITH (writers = 'any', key = 'id')", `{"id": 7, "version": 1}`},
	} {
		s.want("CREATE STREAM", "", "sql", "-c", "CREATE STREAM "+name+" "+c.definition)
		proxy := &cutter{node: s.nodes[0].SQL, delivered: true, meanwhile: func() {}}
		s.want("appended entry 1 to "+name, c.line, "append", name, "--format", "jsonl", "--dsn", proxy.listen(s.T))
	}

	s.want("CREATE STREAM", "", "sql", "-c", "CREATE STREAM widened (n int) WITH (writers = 'any')")
	proxy := &cutter{node: s.nodes[0].SQL, delivered: true, meanwhile: func() {
		s.want("ALTER STREAM", "", "sql", "-c", "ALTER STREAM widened ALTER n TYPE bigint")
	}}
	dsn := fmt.Sprintf("postgres://walle@%s/walle?append_timeout=2s", proxy.listen(s.T))
	s.want("error: …has changed meanwhile…", "7", "append", "widened", "--dsn", dsn)
}

// Another program's entry with the key of a lost COMMIT may differ only in a column that the line leaves out.
func testLostCommitWithRival(s shell) {
	s.want("CREATE STREAM", "", "sql", "-c", "CREATE STREAM rivals (id int PRIMARY KEY, n int DEFAULT 1) WITH (writers = 'any')")
	proxy := &cutter{node: s.nodes[0].SQL, meanwhile: func() {
		s.want("INSERT 0 1", "", "sql", "-c", "INSERT INTO rivals VALUES (7, 500)")
	}}
	dsn := proxy.listen(s.T)
	s.want("error: …23505…", `{"id": 7}`, "append", "rivals", "--dsn", dsn)
}

// A column that the input does not name may be renamed while the command runs.
func testRenamedColumn(s shell) {
	s.want("CREATE STREAM", "", "sql", "-c", "CREATE STREAM renamed (b int, a int) WITH (writers = 'any')")
	in, typed := io.Pipe()
	appending := s.start(in, "append", "renamed")
	fmt.Fprintln(typed, `{"a": 1}`)
	s.start(nil, "tail", "-f", "renamed").next(`{"b":null,"a":1}`)
	s.want("ALTER STREAM", "", "sql", "-c", "ALTER STREAM renamed RENAME COLUMN b TO c")
	fmt.Fprintln(typed, `{"a": 2}`)
	typed.Close()
	appending.next("appended 2 entries to renamed, ids 1 to 2")
}

// A command that another claim has fenced says so in its error, and not in a notice as well.
func testFencedAppend(s shell) {
	s.want("CREATE STREAM", "", "sql", "-c", "CREATE STREAM taken_over WITH (lease = '2s')")
	in, typed := io.Pipe()
	var said strings.Builder
	root, ended := rootCommand(), make(chan error, 1)
	root.SetArgs([]string{"append", "taken_over", "--dsn", "walle@" + s.nodes[0].SQL})
	root.SetIn(in)
	root.SetErr(&said)
	go func() { ended <- root.ExecuteContext(s.Context()) }()
	fmt.Fprintln(typed, "one")
	s.start(nil, "tail", "-f", "taken_over").next("one")
	s.want("…", "", "sql", "-c", "CLAIM STREAM taken_over FORCE")
	fmt.Fprintln(typed, "two")
	typed.Close()
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "term") || said.Len() > 0 {
		s.Errorf("the error is %v, after %q", err, &said)
	}
}

// startAppending has a command append a line to a new stream. finish has it append a second one.
func startAppending(s shell, name, option string) (finish func()) {
	s.want("created stream "+name, "", "stream", "create", name, option)
	in, typed := io.Pipe()
	appending := s.start(in, "append", name)
	fmt.Fprintln(typed, "one")
	s.start(nil, "tail", "-f", name).next("one")
	return func() {
		fmt.Fprintln(typed, "two")
		typed.Close()
		appending.next("appended 2 entries to " + name + ", ids 1 to 2")
		s.want("one\ntwo", "", "tail", name)
	}
}
