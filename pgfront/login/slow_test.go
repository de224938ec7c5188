package login_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/login/logintest"
	"github.com/walle-log/walle/pgfront/socket"
)

// slowConn is the client's end of a link with a round trip.
type slowConn struct {
	net.Conn
	roundTrip time.Duration
}

func (c slowConn) Write(p []byte) (int, error) {
	backoff.Sleep(context.Background(), c.roundTrip)
	return c.Conn.Write(p)
}

// smallNode has few connection slots. It runs in a synctest bubble.
type smallNode struct {
	auth    *login.Authenticator
	certs   *certs.Set
	turns   *turn.Scheduler
	running sync.WaitGroup
}

func newSmallNode(t *testing.T, slots int) *smallNode {
	ca, catalog := certstest.New(t), logintest.NewCatalog(1)
	ca.Add(certs.Node, "n1")
	catalog.AddRole(t, "payments", "secret", rights.RoleOptions{Set: rights.Login})
	config := logintest.Config(catalog)
	config.Certificates, config.MaxConnections, config.Reserved, config.Timeout = ca.Open("n1"), slots, 0, time.Minute
	n := &smallNode{auth: login.NewAuthenticator(config), certs: config.Certificates.Current(), turns: config.Turns}
	t.Cleanup(n.running.Wait)
	return n
}

func (n *smallNode) logIn(role string, roundTrip time.Duration) error {
	config, err := pgconn.ParseConfig("postgres://" + role + ":secret@127.0.0.1/walle?sslmode=disable")
	if err != nil {
		return err
	}
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		n.running.Go(func() {
			defer far.Close()
			if c, err := n.auth.Accept(socket.New(far)).Login(); err == nil {
				defer c.Close()
				logintest.Echo(c)
			}
		})
		// The handshake of pgx would wait on a mutex, which stops the clock of a bubble.
		conn := socket.New(slowConn{near, roundTrip})
		return conn, login.RequestTLS(conn, n.certs)
	}
	conn, err := pgconn.ConnectConfig(context.Background(), config)
	if err == nil {
		_ = conn.Close(context.Background()) // the node may have closed first
	}
	return err
}

// A node without a free place must let in a client whose login advances, and must still drop one that is silent.
func TestSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t, 2)
		if err := n.logIn("payments", 700*time.Millisecond); err != nil {
			t.Error(err)
		}
		if n.logIn("payments", 3*time.Second) == nil {
			t.Error("a silent client has kept its place")
		}
	})
}

// The clients that wait after one role's wrong passwords must leave places for the logins of other roles.
func TestThrottledClientsLeaveRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t, 8)
		for range 10 {
			wantError(t, "a wrong password", n.logIn("reports", 0), "28P01")
		}
		for range 10 {
			n.running.Go(func() { _ = n.logIn("reports", 0) })
		}
		synctest.Wait()
		began := time.Now()
		if err := n.logIn("payments", 0); err != nil || time.Since(began) > 0 {
			t.Errorf("another role's login takes %v: %v", time.Since(began), err)
		}
	})
}

// A handshake must wait for its turn, and must not keep it while it waits for its client.
func TestHandshakeTakesTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t, 8)
		n.running.Go(func() { _ = n.logIn("payments", time.Second) })
		backoff.Sleep(t.Context(), 2*time.Second-time.Millisecond) // its ClientHello is about to arrive
		n.turns.NoteLogUse(time.Now())
		report := n.turns.NewTaker(1)
		report.Take(t.Context())
		backoff.Sleep(t.Context(), 2*time.Millisecond)
		if d := n.turns.Demands(); len(d) != 2 || d[0].Waiting != 1 {
			t.Errorf("beside a report: %+v", d)
		}
		report.Rest()
		synctest.Wait()
		if d := n.turns.Demands(); len(d) > 0 {
			t.Errorf("after the report: %+v", d)
		}
	})
}
