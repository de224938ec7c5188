// Package console is the web console that walle console and walle demo serve on loopback.
//
// It is a client like any other: everything that it shows comes from SQL, in sessions of the user's own role, so
// privileges and the audit trail apply automatically.
//
// A page (page.go) is only a frame, and needs no cluster. Its script fetches each panel (panel.go) as a piece of
// HTML, again and again. A panel has its own session (pool.go) and its own timeout, so one that waits for a majority
// holds up no other. All text and numbers are formatted here, by html/template: JavaScript would round 64-bit ids.
//
// No query's cost may grow with the number of streams or entries. Lists are paged by key, and a search stops after a
// while and says how far it has come.
//
// guard.go decides which requests are served, and readonly.go which SQL. visible.go escapes control characters.
//
// To test it: go test ./cmd/walle/console
package console

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// DefaultListen is a free port on loopback.
const DefaultListen = "127.0.0.1:0"

//go:embed templates static
var files embed.FS

// Config says what a console shows, and where.
type Config struct {
	Listen  string          // host:port, on loopback
	Cluster *pgx.ConnConfig // from client.Flags
	Demo    Demo            // nil unless the cluster is that of walle demo
	Version string
	Out     io.Writer // gets a new link when a visitor asks for one
}

// Console is a running console.
type Console struct {
	cfg       Config
	pool      *pool
	guard     *guard
	sample    sampleWriter
	history   history
	lags      lagHistory
	templates *template.Template
	server    *http.Server
	cancel    context.CancelFunc // ends all requests
	serving   sync.WaitGroup
}

// Start serves a console until Close. It fails if no node accepts a session.
func Start(ctx context.Context, cfg Config) (*Console, error) {
	templates, err := parseTemplates()
	if err != nil {
		return nil, err
	}
	listener, err := listen(cfg.Listen)
	if err != nil {
		return nil, err
	}
	c := &Console{cfg: cfg, pool: newPool(cfg.Cluster), guard: newGuard(listener.Addr()), templates: templates}
	if err := c.pool.discover(ctx); err != nil {
		c.pool.close()
		return nil, errors.Join(err, listener.Close())
	}
	ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	c.server = &http.Server{
		Handler:           c.routes(),
		ReadHeaderTimeout: 10 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
	c.serving.Go(func() { _ = c.server.Serve(listener) }) // Serve retries after errors, and returns only after Close
	return c, nil
}

// listen refuses addresses that other machines can reach: the console has no TLS, and acts as the user's role.
func listen(address string) (net.Listener, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("the console's address: %w", err)
	}
	if !isLoopback(host) {
		return nil, fmt.Errorf("the console listens only on loopback, not on %q; "+
			"run it on your own machine with --dsn, or forward its port with ssh -L", address)
	}
	return net.Listen("tcp", address)
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// Link returns a URL that admits one browser, once.
func (c *Console) Link() string { return c.guard.link() }

// Close ends all requests and sessions.
func (c *Console) Close() {
	c.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if c.server.Shutdown(ctx) != nil { // a browser holds a connection that it has not used yet
		_ = c.server.Close()
	}
	c.serving.Wait()
	c.sample.stop()
	c.pool.close()
}

func (c *Console) routes() http.Handler {
	private := http.NewServeMux()
	for path, p := range pages() {
		private.HandleFunc("GET "+path, c.servePage(p))
	}
	for name, load := range panels(&c.history, &c.lags) {
		private.HandleFunc("GET /panel/"+name, c.servePanel(name, panelTimeout, load))
	}
	private.HandleFunc("POST /panel/result", c.servePanel("result", statementTimeout, runStatement))
	private.HandleFunc("GET /export", c.serveExport)
	if c.cfg.Demo != nil {
		private.HandleFunc("GET /panel/demo", c.serveDemo)
		private.HandleFunc("POST /panel/demo", c.serveDemo)
	}

	public := http.NewServeMux()
	public.Handle("GET /static/", http.FileServerFS(files))
	public.HandleFunc("GET /login", c.serveLogin)
	public.HandleFunc("POST /login", c.serveNewLink)
	public.Handle("/", c.admitted(private))
	return sameOrigin(public)
}
