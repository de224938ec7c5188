//go:build browser

// These tests drive Chromium. They share one browser and one cluster, and run in the order of TestBrowser:
//
//	export WALLE_PROGRAM=$PWD/walle
//	go test -tags browser -failfast -run TestBrowser ./cmd/walle/console [-args -screenshots DIR]

package console

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/sqltests/installed"
)

var screenshots = flag.String("screenshots", "", "write pictures of each screen into this `directory`")

var patience = flag.Duration("patience", 90*time.Second, "the limit of each wait")

// processes is a cluster of three, which the console takes for a demo.
type processes struct {
	mu      sync.Mutex // guards the nodes' processes
	cluster launch.Cluster
}

func startProcesses(t *testing.T) *processes {
	p := &processes{cluster: launch.Cluster{Program: os.Getenv("WALLE_PROGRAM"), Dir: t.TempDir()}}
	if p.cluster.Program == "" {
		p.cluster.Program = installed.Program(t, "walle")
	}
	t.Cleanup(func() { must(t, p.cluster.Close()) })
	must(t, p.cluster.Found(3, func(i int, n *launch.Node) {
		n.Flags = append(n.Flags, "--region", "eu", "--zone", "eu-"+"abc"[i:i+1], "--min-free", "10MB")
	}))
	return p
}

func (p *processes) Names() []string { return []string{"n1", "n2", "n3"} }

func (p *processes) with(name string, do func(*launch.Node) error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return do(p.cluster.Nodes[slices.Index(p.Names(), name)])
}

func (p *processes) Running(name string) (running bool) {
	_ = p.with(name, func(n *launch.Node) error { running = n.Running(); return nil })
	return running
}

func (p *processes) Stop(name string) error {
	return p.with(name, func(n *launch.Node) error { n.Kill(); return nil })
}

func (p *processes) Start(_ context.Context, name string) error {
	return p.with(name, (*launch.Node).Start)
}

// connect returns a session on a node, once the cluster has its latest version.
func (p *processes) connect(t *testing.T, node int) (conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(t.Context(), *patience)
	defer cancel()
	n := p.cluster.Nodes[node]
	must(t, n.Await(ctx, func(ctx context.Context) (err error) {
		conn, err = pgx.Connect(ctx, "postgres://walle@"+n.SQL+"/walle?sslmode=disable&application_name=shop")
		if err != nil {
			return err
		}
		// The first fails until all nodes are listed, the second until the version has risen.
		_, err = conn.Exec(ctx, "SELECT 1 / (count(*) / 3)::int FROM walle.nodes; TABLE walle.cluster_sessions")
		if err != nil {
			closeConn(conn)
		}
		return err
	}))
	t.Cleanup(func() { closeConn(conn) })
	return conn
}

// world is what the tests share.
type world struct {
	nodes   *processes
	writer  *pgx.Conn // on n3; it has the claims
	console *Console
	tab     context.Context

	mu         sync.Mutex // guards complaints
	complaints []string   // of the browser: exceptions, and what the content policy has blocked
}

func newWorld(t *testing.T) *world {
	chromium := installed.Program(t, "chromium")
	w := &world{nodes: startProcesses(t)}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(chromium), chromedp.DisableGPU,
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-quic", true), chromedp.Flag("no-proxy-server", true),
		// No name is looked up. One resolves to loopback, as after DNS rebinding.
		chromedp.Flag("host-resolver-rules", "MAP rebound.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
		chromedp.WSURLReadTimeout(*patience), chromedp.WindowSize(1280, 900))
	browser, stop := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(stop)
	w.tab, stop = chromedp.NewContext(browser)
	must(t, chromedp.Do(w.tab))
	messages := chromedp.Console(w.tab)
	var listening sync.WaitGroup
	listening.Go(func() {
		for m, err := range messages {
			if err == nil && (m.IsException() || strings.Contains(m.Text, "Content Security Policy")) {
				w.mu.Lock()
				w.complaints = append(w.complaints, m.Text)
				w.mu.Unlock()
			}
		}
	})
	t.Cleanup(func() { stop(); listening.Wait() })

	w.writer = w.nodes.connect(t, 2)
	w.nodes.connect(t, 0)
	cluster, err := DemoConfig([]string{w.nodes.cluster.Nodes[0].SQL}) // the console has to find the other nodes
	must(t, err)
	cluster.ConnectTimeout = *patience
	w.console, err = Start(t.Context(), Config{Listen: DefaultListen, Cluster: cluster, Demo: w.nodes, Out: io.Discard})
	must(t, err)
	t.Cleanup(w.console.Close)
	return w
}

// user is a test that uses the world.
type user struct {
	*testing.T
	*world
}

func (w *world) run(t *testing.T, name string, test func(user)) {
	t.Run(name, func(t *testing.T) {
		test(user{t, w})
		if complaints := w.takeComplaints(); complaints != nil {
			t.Errorf("the browser complains: %q", complaints)
		}
	})
}

func (w *world) takeComplaints() (complaints []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	complaints, w.complaints = w.complaints, nil
	return complaints
}

func (u user) sql(statements ...string) {
	u.Helper()
	for _, sql := range statements {
		if _, err := u.writer.Exec(u.Context(), sql); err != nil {
			u.Fatalf("%s: %v", sql, err)
		}
	}
}

func (u user) do(steps ...chromedp.Action[chromedp.Void]) {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.tab, *patience)
	defer cancel()
	must(u.T, chromedp.Do(ctx, steps...))
}

func (u user) url(path string) string { return "http://" + u.console.guard.address + path }

func (u user) open(path string, params ...string) {
	u.Helper()
	u.do(chromedp.Navigate(u.url(link(path, params...))))
}

func link(path string, changes ...string) string { return params{}.Link(path, changes...) }

// until waits until an expression in JavaScript is true. $ finds an element, and $$ all. It goes on after errors,
// because the page may be loading.
func (u user) until(format string, args ...any) {
	u.Helper()
	expression := fmt.Sprintf(format, args...)
	script := `(($, $$) => document.readyState == "complete" && Boolean(` + expression +
		`))(s => document.querySelector(s), s => [...document.querySelectorAll(s)])`
	ctx, cancel := context.WithTimeout(u.tab, *patience)
	defer cancel()
	for {
		ok, err := chromedp.Run(ctx, chromedp.Evaluate[bool](script))
		if ok && err == nil {
			return
		}
		if !backoff.Sleep(ctx, 40*time.Millisecond) {
			text, _ := chromedp.Run(u.tab, chromedp.Evaluate[string]("location + '\\n' + document.body.innerText"))
			u.Fatalf("never true: %s (%v)\n%.3000s", expression, err, text)
		}
	}
}

// see waits until an element has all of some texts.
func (u user) see(selector string, texts ...string) {
	u.Helper()
	for _, text := range texts {
		u.until(`$(%q).innerText.replace(/\s+/g, " ").includes(%q)`, selector, text)
	}
}

// press moves the focus to an element, and presses Enter. The tests use no mouse.
func (u user) press(selector string) {
	u.Helper()
	u.until(`$(%q).focus() ?? document.activeElement == $(%[1]q)`, selector)
	u.keys("\r")
}

func (u user) keys(keys string) {
	u.Helper()
	u.do(chromedp.KeyEvent(keys))
}

func (u user) fill(selector, text string) {
	u.Helper()
	u.until(`($(%q).value = %q), true`, selector, text)
}

// look checks that the page has loaded without errors, and fits a narrow window.
func (u user) look(name string) {
	u.Helper()
	u.until(`!$(".loading") && !$(".problem:not([hidden])")`)
	u.do(chromedp.EmulateViewport(390, 800))
	u.until(`innerWidth == 390 && document.documentElement.scrollWidth <= 390`)
	u.shoot(name + "-narrow")
	u.do(chromedp.EmulateViewport(1280, 800))
	u.shoot(name)
	if *screenshots != "" {
		u.prefer("dark")
		u.shoot(name + "-dark")
		u.prefer("light")
	}
}

func (u user) prefer(scheme string) {
	u.Helper()
	_, err := chromedp.Call(u.tab, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	must(u.T, err)
}

func (u user) shoot(name string) {
	u.Helper()
	if *screenshots == "" {
		return
	}
	u.until(`$$("[data-chart]").every(c => c.firstChild?.clientWidth == c.clientWidth)`)
	picture, err := chromedp.Run(u.tab, chromedp.FullScreenshot(100))
	must(u.T, err)
	must(u.T, os.WriteFile(filepath.Join(*screenshots, name+".png"), picture, 0o644))
}
