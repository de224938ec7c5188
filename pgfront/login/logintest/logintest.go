// Package logintest runs an Authenticator on loopback for tests, without a cluster and without SQL.
//
// To test it: go test ./pgfront/login ./pgfront/relay
package logintest

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
)

// Catalog is a login.Catalog in memory.
type Catalog struct {
	Clusters map[string]bool // whether each name means this cluster; set it before the first client
	// Behind means that the node never catches up, and Blank means that it has never read the catalog. Set them before
	// the first client.
	Behind, Blank bool

	number uint64
	roles  atomic.Pointer[rights.State]
}

// NewCatalog returns the catalog of a new cluster.
func NewCatalog(number uint64) *Catalog {
	c := &Catalog{number: number}
	c.roles.Store(rights.Initial())
	return c
}

func (c *Catalog) Roles() *rights.State   { return c.roles.Load() }
func (c *Catalog) IsBlank() bool          { return c.Blank }
func (c *Catalog) Number() uint64         { return c.number }
func (c *Catalog) ClusterNames() []string { return slices.Sorted(maps.Keys(c.Clusters)) }

func (c *Catalog) Cluster(name string) (self, exists bool) {
	self, exists = c.Clusters[name]
	return self, exists
}

func (c *Catalog) CaughtUp() <-chan struct{} {
	done := make(chan struct{})
	if !c.Behind {
		close(done)
	}
	return done
}

// Edit changes roles and rights as the first superuser.
func (c *Catalog) Edit(t testing.TB, do func(*rights.Edit) error) {
	t.Helper()
	before := c.Roles()
	edit, err := before.NewEdit(rights.Bootstrap, noStreams{})
	if err == nil {
		err = do(edit)
	}
	if err != nil {
		t.Fatal(err)
	}
	change, _ := edit.Change()
	c.roles.Store(before.With(&change, before.Version+1))
}

// AddRole creates a role, with a password unless secret is empty.
func (c *Catalog) AddRole(t testing.TB, name, secret string, o rights.RoleOptions) {
	t.Helper()
	c.Edit(t, func(e *rights.Edit) error {
		if secret != "" {
			verifier, err := password.Verifier(secret)
			if err != nil {
				return err
			}
			o.Verifier = &verifier
		}
		return e.CreateRole(name, o)
	})
}

// SetPassword gives a role a password.
func (c *Catalog) SetPassword(t testing.TB, name, secret string) {
	t.Helper()
	verifier, err := password.Verifier(secret)
	if err != nil {
		t.Fatal(err)
	}
	c.Edit(t, func(e *rights.Edit) error { return e.AlterRole(name, rights.RoleOptions{Verifier: &verifier}) })
}

type noStreams struct{}

func (noStreams) Find(string) (rights.Stream, bool) { return rights.Stream{}, false }
func (noStreams) All() iter.Seq[rights.Stream]      { return slices.Values([]rights.Stream(nil)) }

// Config returns the configuration of a node that has no certificates and accepts 20 connections.
func Config(catalog *Catalog) login.Config {
	return login.Config{
		Turns:   turn.NewScheduler(2, func() bool { return false }),
		Catalog: catalog, Database: "walle", MaxConnections: 20, Timeout: time.Minute,
		OnRequest: func(login.Request) {}, Audit: func(string, ...any) {}, Logger: slog.New(slog.DiscardHandler),
	}
}

// Serve listens on loopback until the test ends, and returns the address. It calls the function session for each client
// that logs in.
func Serve(t testing.TB, auth *login.Authenticator, session func(*login.Client)) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for tcp, err := l.Accept(); err == nil; tcp, err = l.Accept() {
			context.AfterFunc(t.Context(), func() { tcp.Close() })
			pending := auth.Accept(socket.New(tcp))
			running.Go(func() {
				defer tcp.Close()
				if client, err := pending.Login(); err == nil {
					defer client.Close()
					session(client)
				}
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
	return l.Addr().String()
}

// Key is the key of every session that Echo serves.
var Key = login.SessionKey{PID: 7, Secret: 42}

// Echo is a session that answers each simple query with its text as the command tag.
func Echo(c *login.Client) {
	var out wire.Buffer
	c.Welcome(&out)
	out.Send(&pgproto3.ParameterStatus{Name: "server_version", Value: "15.0"})
	out.Send(&pgproto3.BackendKeyData{ProcessID: uint32(Key.PID), SecretKey: uint32(Key.Secret)})
	c.Reader.Admit()
	for {
		out.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		if _, err := c.Conn.Write(out.Bytes()); err != nil {
			return
		}
		kind, body, err := c.Reader.Message()
		if err != nil || kind != 'Q' {
			return
		}
		out.Reset()
		out.Send(&pgproto3.CommandComplete{CommandTag: body[:len(body)-1]})
	}
}
