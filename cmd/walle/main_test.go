package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/server"
	"github.com/walle-log/walle/tools/longtest"
)

// asProgram is an environment variable that makes the test binary run the program itself.
const asProgram = "TEST_AS_WALLE"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	longtest.MostlyWaiting()
	os.Exit(m.Run())
}

// process is a run of the program.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	out  *transcript
	done chan struct{} // closed when it has ended
}

// transcript collects what a process writes, to both streams.
type transcript struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (o *transcript) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(p)
}

func (o *transcript) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

func launch(t *testing.T, args ...string) *process {
	t.Helper()
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), asProgram+"=1")
	return launchCommand(t, cmd)
}

func launchCommand(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{t: t, cmd: cmd, out: new(transcript), done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.done)
		if err := p.cmd.Wait(); err != nil && !errors.As(err, new(*exec.ExitError)) {
			t.Error(err)
		}
	}()
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("%v:\n%s", cmd.Args[1:], p.out)
		}
	})
	return p
}

func (p *process) kill() {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Error(err)
	}
	<-p.done
}

// patience limits every wait for a process.
const patience = 2 * time.Minute

// wantExit demands that the process ends with a code, and has written all of texts.
func (p *process) wantExit(code int, texts ...string) {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(patience):
		p.t.Fatalf("did not end; said:\n%s", p.out)
	}
	if got := p.cmd.ProcessState.ExitCode(); got != code {
		p.t.Fatalf("exit code %d, want %d; said:\n%s", got, code, p.out)
	}
	p.wantSaid(texts...)
}

func (p *process) wantSaid(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		if !strings.Contains(p.out.String(), text) {
			p.t.Fatalf("did not say %q, but:\n%s", text, p.out)
		}
	}
}

// terminate tells the process to stop, and demands that it closes cleanly.
func (p *process) terminate() {
	p.t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		p.t.Fatal(err)
	}
	p.wantExit(exitOK)
}

// until waits until ok returns true.
func (p *process) until(what string, ok func() bool) {
	p.t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	end := time.After(patience)
	for !ok() {
		select {
		case <-tick.C:
		case <-p.done:
			p.t.Fatalf("ended before it %s; said:\n%s", what, p.out)
		case <-end:
			p.t.Fatalf("never %s; said:\n%s", what, p.out)
		}
	}
}

// nodeArgs are the arguments with which a test starts a node.
type nodeArgs struct {
	name, data, sql, peer, http string
}

// nodes returns the arguments for n nodes, n1, n2, …, each with its own ports.
func nodes(t *testing.T, n int) []nodeArgs {
	t.Helper()
	dir, ports := t.TempDir(), holdPorts(t, 3*n)
	var list []nodeArgs
	for i := range n {
		name := fmt.Sprintf("n%d", i+1)
		list = append(list, nodeArgs{name, filepath.Join(dir, name), ports.Addr(3 * i), ports.Addr(3*i + 1), ports.Addr(3*i + 2)})
	}
	return list
}

// holdPorts returns ports for programs that end before the test does.
func holdPorts(t *testing.T, n int) *port.Block {
	t.Helper()
	b, err := port.Hold(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

func clusterFlag(list []nodeArgs) string {
	var parts []string
	for _, n := range list {
		parts = append(parts, n.name+"="+n.peer)
	}
	return strings.Join(parts, ",")
}

func (n nodeArgs) launch(t *testing.T, more ...string) *process {
	t.Helper()
	return launch(t, append([]string{"start", "--node", n.name, "--data", n.data, "--sql", n.sql, "--peer", n.peer, "--http", n.http}, more...)...)
}

// alone makes node n1 a cluster by itself. With --cluster it would first wait for the nodes of an existing one.
func (n nodeArgs) alone() []string { return []string{"--node="} }

// wantServing waits until the node is healthy and has announced itself.
func (n nodeArgs) wantServing(p *process) {
	p.t.Helper()
	p.until("served", func() bool { return get(n.http, "/healthz") == "ok\n" })
}

// get returns the body of a page, "" if there is none.
func get(addr, path string) string {
	if code, body := fetch(addr, path); code == http.StatusOK {
		return body
	}
	return ""
}

// fetch returns the status and the body of a page, 0 if nothing answers. A node with certificates may show a page
// only to a client with one.
func fetch(addr, path string, pairs ...tls.Certificate) (code int, body string) {
	if code, body = fetchFrom(http.DefaultClient, "http://"+addr+path); code != http.StatusBadRequest {
		return code, body
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true, Certificates: pairs}}
	defer transport.CloseIdleConnections()
	return fetchFrom(&http.Client{Transport: transport}, "https://"+addr+path)
}

func fetchFrom(client *http.Client, url string) (code int, body string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err.Error()
	}
	res, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(text)
}

func TestHelpAndVersion(t *testing.T) {
	t.Parallel()
	launch(t).wantExit(exitOK, "demo", "start", "version")
	launch(t, "--help").wantExit(exitOK, "demo", "start", "version")
	launch(t, "start", "--help").wantExit(exitOK, "--cluster", "--insecure", "--data")
	launch(t, "demo", "--help").wantExit(exitOK, "--nodes", "--sql-port")
	launch(t, "version").wantExit(exitOK, "walle ")
}

// A wrong command line must be refused before anything is created, with the reason.
func TestRefusedCommandLines_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	for _, test := range []struct{ args, says string }{
		{"nonsense", "unknown command"},
		{"strat", "did you mean start or stream?"},
		{"tial orders", "did you mean tail?"},
		{"--dsn h:1 tial", "did you mean tail?"},
		{"stream craete s --shared", "did you mean create?"},
		{"start --nonsense", "unknown flag"},
		{"start --drain 1s", "did you mean --drain-time?"},
		{"demo --ndoes 3", "did you mean --nodes?"},
		{"start extra", "unknown command"},
		{"start --join h", "missing port"},
		{"start --join h:1 --cluster n1=h:1,n2=h:2", "give one of them"},
		{"start --sql :7432", "--insecure"},
		{"start --peer 0.0.0.0:7433", "--insecure"},
		{"start --http example.org:80", "--insecure"},
		{"start --sql 7432", "--sql"},
		{"start --cluster n1=127.0.0.1:1,n2=127.0.0.1:2", "--node"},
		{"start --node a,b --cluster n1=127.0.0.1:1,n2=127.0.0.1:2", "commas"},
		{"start --advertise 0.0.0.0", "--advertise"},
		{"start --advertise-sql h:port", "--advertise-sql"},
		{"start --node n1 --cluster n1=127.0.0.1:1,n1=127.0.0.1:2", "repeats"},
		{"start --node n1 --cluster n1=127.0.0.1:1,n2=127.0.0.1:1", "repeats"},
		{"start --node n1 --cluster n1", "name=host:port"},
		{"start --node n3 --sql 127.0.0.1:0 --peer 127.0.0.1:0", "which cluster node n3 belongs to"},
		{"start --log-level loud", "--log-level"},
		{"start --min-free 10", "--min-free is 10 bytes"},
		{"start --min-free 0", "--min-free"},
		{"start --query-memory 1GiB --archive-cache 600MiB", "more than half of --query-memory"},
		{"start --query-memory 2", "--query-memory is 2 bytes"},
		{"start --scrub-rate NaN", "--scrub-rate"},
		{"start --repair-rate -1", "--repair-rate"},
		{"start --sql 127.0.0.1:74320", "--sql"},
		{"start --node n1 --cluster n1=127.0.0.1:1,n2=127.0.0.1:74330", "--cluster: n2"},
		{"demo --nodes 0", "--nodes"},
		{"demo --sql-port 65530", "--sql-port"},
	} {
		args := strings.Fields(test.args)
		if len(args) > 1 {
			args = append(args, "--data", data)
		}
		launch(t, args...).wantExit(exitRefused, "walle: ", test.says)
	}
	if _, err := os.Stat(data); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("a refused start left something: %v", err)
	}
}

// A single node must serve clients at once, close cleanly, and find its data again after a
// kill.
func TestSingleNode(t *testing.T) {
	t.Parallel()
	n := nodes(t, 1)[0]
	p := n.launch(t, n.alone()...)
	n.wantServing(p)
	for _, name := range []string{"walle_catalog_version", "walle_scrub_damaged_ranges_total 0", "walle_scrub_round_ratio"} {
		if m := get(n.http, "/metrics"); !strings.Contains(m, name) {
			t.Fatalf("no %s in the metrics:\n%s", name, m)
		}
	}

	err := filepath.WalkDir(n.data, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Mode()&0o007 != 0 {
			t.Errorf("everybody can read %s: %v", path, info.Mode())
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a file may disappear meanwhile
		t.Fatal(err)
	}

	other := nodes(t, 1)[0]
	other.data = n.data
	other.launch(t).wantExit(exitRefused, n.data, "in use")

	p.terminate()
	p = n.launch(t)
	n.wantServing(p)
	p.kill()
	p = n.launch(t)
	n.wantServing(p)
	p.terminate()

	renamed := n
	renamed.name = "n7"
	renamed.launch(t).wantExit(exitRefused, "belongs to node n1", "n7")
}

func TestForeignDirectory(t *testing.T) {
	t.Parallel()
	n := nodes(t, 1)[0]
	if err := os.MkdirAll(n.data, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(n.data, "photo.jpg"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	n.launch(t).wantExit(exitRefused, n.data, "foreign", "photo.jpg")
}

func TestPortTaken(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	n := nodes(t, 1)[0]
	n.sql = l.Addr().String()
	n.launch(t, n.alone()...).wantExit(exitRefused, "--sql "+n.sql)
}

// A cluster must form when all its founders have met. It must survive the kill of any node
// and of all nodes, and refuse a node whose disk was replaced.
func TestCluster_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 3)
	cluster := clusterFlag(list)
	procs := make([]*process, 3)
	start := func(i int, more ...string) {
		t.Helper()
		procs[i] = list[i].launch(t, more...)
	}
	start(0, "--cluster", cluster)
	start(1, "--cluster", cluster)
	procs[0].until("waited for n3", func() bool { return strings.Contains(procs[0].out.String(), "member=n3") })
	if get(list[0].http, "/healthz") != "" {
		t.Fatal("a node serves before the cluster has formed")
	}
	start(2, "--cluster", cluster)
	connected := func(i int) {
		t.Helper()
		list[i].wantServing(procs[i])
		procs[i].until("connected to both others", func() bool {
			return strings.Contains(get(list[i].http, "/metrics"), "walle_peers_connected 2")
		})
	}
	for i := range procs {
		connected(i)
	}

	for _, p := range procs { // all at once; --cluster may be left out now
		p.kill()
	}
	for i := range procs {
		start(i)
	}
	for i := range procs {
		connected(i)
	}

	t.Run("other members", func(t *testing.T) {
		procs[2].terminate()
		list[2].launch(t, "--cluster", strings.Replace(cluster, "n1=", "n8=", 1)).wantExit(exitRefused, "n2, n3, n8", "n1, n2, n3")
	})
	t.Run("moved", func(t *testing.T) {
		list[2].peer = holdPorts(t, 1).Addr(0)
		procs[2] = list[2].launch(t, "--cluster", clusterFlag(list))
		connected(2)
		connected(0)
		procs[2].terminate()
	})
	t.Run("wiped", func(t *testing.T) {
		list[2].data += "-new"
		list[2].launch(t, "--cluster", clusterFlag(list)).wantExit(exitRefused, "another data directory", "DROP NODE n3 FORCE")
		if said := procs[0].out.String() + procs[1].out.String(); !strings.Contains(said, "may not join") {
			t.Fatal("the others do not say that they refused a node")
		}
	})
	procs[0].terminate()
	procs[1].terminate()
}

// Without a majority a node must be reported as alive, since a restart does not help, but
// as not ready for clients. The answer must contain the reason.
func TestReady_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 3)
	procs := make([]*process, 3)
	for i := range procs {
		procs[i] = list[i].launch(t, "--cluster", clusterFlag(list))
	}
	answers := func(i, code int, texts ...string) {
		t.Helper()
		procs[i].until(fmt.Sprintf("answered /readyz with %d and %q", code, texts), func() bool {
			got, body := fetch(list[i].http, "/readyz")
			return got == code && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) })
		})
		if get(list[i].http, "/healthz") != "ok\n" {
			t.Fatalf("n%d is not healthy", i+1)
		}
	}
	for i := range procs {
		answers(i, http.StatusOK, "ok\n")
	}
	for i, p := range procs {
		p.until("caught up", func() bool { return get(list[i].http, "/readyz?caught_up") == "ok\n" })
	}
	preStop := func(code int) {
		t.Helper()
		procs[0].until(fmt.Sprint("answered /prestop with ", code), func() bool {
			got, _ := fetch(list[0].http, "/prestop?timeout=0s")
			return got == code
		})
	}
	preStop(http.StatusOK)
	procs[2].kill()
	answers(0, http.StatusOK)
	preStop(http.StatusServiceUnavailable)
	procs[1].kill()
	answers(0, http.StatusServiceUnavailable, "1 of the 3", "n2, n3\n")
	procs[0].kill() // after its restart it has not read the catalog
	procs[0] = list[0].launch(t)
	answers(0, http.StatusServiceUnavailable, "1 of the 3", "n2, n3\n")
	procs[1] = list[1].launch(t)
	answers(0, http.StatusOK)
	answers(1, http.StatusOK)
}

// Nodes with different values of --cluster must not form a cluster.
func TestDifferentClusters_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 3)
	first := list[0].launch(t, "--cluster", clusterFlag(list[:2]))
	second := list[1].launch(t, "--cluster", clusterFlag(list))
	select {
	case <-first.done:
		first.wantExit(exitRefused, "refuses this node", "n1, n2, n3")
	case <-second.done:
		second.wantExit(exitRefused, "refuses this node", "n1, n2, n3")
	case <-time.After(patience):
		t.Fatal("neither noticed")
	}
}

// A node that waits for others must also close cleanly.
func TestTerminateWhileForming_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 2)
	p := list[0].launch(t, "--cluster", clusterFlag(list))
	p.until("waited for n2", func() bool { return strings.Contains(p.out.String(), "member=n2") })
	p.terminate()
}

// The demo must start, say how to connect, close cleanly, and start again. Its nodes
// cannot serve without each other, so neither a demo with another number of nodes nor a
// plain start may use its data.
func TestDemo_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	ports := holdPorts(t, server.DemoPortStep+2) // each node uses its own port and the next one
	demo := []string{"demo", "--sql-port", strconv.Itoa(ports.Port(0)), "--nodes"}
	for range 2 {
		p := launch(t, append(demo, "2")...)
		p.until("was ready", func() bool { return strings.Contains(p.out.String(), "CREATE STREAM") })
		p.wantSaid("n1 serves SQL on "+ports.Addr(0), "psql \"postgres://walle@"+ports.Addr(0)+"/walle\"")
		p.terminate()
	}
	launch(t, append(demo, "1")...).wantExit(exitRefused, "--nodes 2")
	launch(t, append(demo, "5")...).wantExit(exitRefused, "--nodes 2")
	if _, err := os.Stat("walle-data/n3"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a refused demo left a node: %v", err)
	}
	start := []string{"start", "--sql", ports.Addr(0), "--peer", ports.Addr(1)}
	launch(t, start...).wantExit(exitRefused, "walle demo")
	p := launch(t, append(start, "--node", "n1")...)
	p.until("served", func() bool { return strings.Contains(p.out.String(), "node serves") })
	p.terminate()
}

// A disk that is smaller than the space to keep free must be refused: it would never take
// an entry.
func TestMinFreeBeyondDisk(t *testing.T) {
	t.Parallel()
	n := nodes(t, 1)[0]
	n.launch(t, append(n.alone(), "--min-free", "1000000TiB")...).wantExit(exitRefused, n.data, "--min-free")
}
