package relay_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/login/logintest"
	"github.com/walle-log/walle/pgfront/relay"
)

// farNumber is the number of the cluster "far".
const farNumber = 2

// farNodes is a relay.Remote with the addresses of the nodes of "far".
type farNodes []string

func (f farNodes) Reach(context.Context, string) remote.Status {
	status := remote.Status{Number: farNumber}
	for _, addr := range f {
		status.Nodes = append(status.Nodes, state.Node{SQLAddr: addr})
	}
	return status
}

func (farNodes) NearestFirst(nodes []state.Node) []state.Node { return nodes }

func (farNodes) NodeFailed(string, state.Node) {}

// serveNode starts a node of a cluster, and returns its address and the requests that it gets.
func serveNode(t *testing.T, cluster uint64) (string, <-chan login.Request) {
	config, requests := logintest.Config(logintest.NewCatalog(cluster)), make(chan login.Request, 10)
	config.OnRequest = func(r login.Request) { requests <- r }
	return logintest.Serve(t, login.NewAuthenticator(config), logintest.Echo), requests
}

// serveProxy starts a node that relays the clients of "far", and returns its address.
func serveProxy(t *testing.T, cfg relay.Config) (*relay.Proxy, string) {
	near := logintest.NewCatalog(1)
	near.Clusters = map[string]bool{"far": false}
	proxy, config := relay.New(cfg), logintest.Config(near)
	config.OnRequest = proxy.Forward
	return proxy, logintest.Serve(t, login.NewAuthenticator(config), proxy.Serve)
}

func connect(t *testing.T, addr string) (*pgconn.PgConn, error) {
	conn, err := pgconn.Connect(t.Context(), "postgres://app:secret@"+addr+"/far?sslmode=disable")
	if err == nil {
		t.Cleanup(func() { conn.Close(context.Background()) })
	}
	return conn, err
}

func wantRefusal(t *testing.T, addr, says string) {
	t.Helper()
	_, err := connect(t, addr)
	told, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || told.Code != "57P03" || !strings.Contains(told.Message+told.Detail, says) {
		t.Errorf("%v, want 57P03 with %q", err, says)
	}
}

// TestRelay: messages of any size and requests reach the session in the other cluster, also at a shutdown.
func TestRelay(t *testing.T) {
	node, requests := serveNode(t, farNumber)
	proxy, addr := serveProxy(t, relay.Config{Remote: farNodes{node}})
	conn, err := connect(t, addr)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"short", strings.Repeat("long", 10_000), "short again"} {
		results, err := conn.Exec(t.Context(), text).ReadAll()
		if err != nil || results[0].CommandTag.String() != text {
			t.Fatalf("a query of %d bytes: %v", len(text), err)
		}
	}
	far, other, sockets := proxy.Count("far"), proxy.Count("other"), len(proxy.Sockets())
	if far != 1 || other != 0 || sockets != 2 {
		t.Errorf("%d clients of far, %d of another cluster, %d sockets", far, other, sockets)
	}
	proxy.Forward(login.Request{Kind: login.Stop, Key: login.SessionKey{PID: logintest.Key.PID}}) // a wrong secret
	if err := conn.CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	proxy.End(login.Leave)
	for _, kind := range []login.RequestKind{login.Cancel, login.Leave} {
		if got, want := <-requests, (login.Request{Kind: kind, Key: logintest.Key}); got != want {
			t.Errorf("the node got %+v, want %+v", got, want)
		}
	}
	wantRefusal(t, addr, "shutting down")
}

// TestWrongCluster: a node of a third cluster that has taken over an address gets no session, and the next is tried.
func TestWrongCluster(t *testing.T) {
	stranger, _ := serveNode(t, 3)
	_, addr := serveProxy(t, relay.Config{Remote: farNodes{stranger}})
	wantRefusal(t, addr, "does not belong to the cluster")

	node, _ := serveNode(t, farNumber)
	_, addr = serveProxy(t, relay.Config{Remote: farNodes{stranger, node, stranger}})
	for range 5 {
		if _, err := connect(t, addr); err != nil {
			t.Error(err)
		}
	}
}

// TestRetiredCA: a relayed session ends when this node no longer trusts the node that has it.
func TestRetiredCA(t *testing.T) {
	near, far := certstest.New(t), certstest.New(t)
	near.Add(certs.Node, "n1")
	far.Add(certs.Node, "n1")
	near.Trust(far)
	far.Trust(near)
	roles := logintest.NewCatalog(farNumber)
	roles.AddRole(t, "app", "secret", rights.RoleOptions{Set: rights.Login})
	config, files := logintest.Config(roles), near.Open("n1")
	config.Certificates = far.Open("n1")
	node := logintest.Serve(t, login.NewAuthenticator(config), logintest.Echo)
	_, addr := serveProxy(t, relay.Config{Remote: farNodes{node}, Certificates: files})
	conn, err := connect(t, addr)
	if err != nil {
		t.Fatal(err)
	}
	near.Trust()
	files.Refresh(time.Now())
	if _, err := conn.Exec(t.Context(), "anything").ReadAll(); err == nil {
		t.Error("the session goes on")
	}
	wantRefusal(t, addr, "not a CA of this cluster")
}
