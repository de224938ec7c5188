//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// password is the password of the role walle, once a scenario has set it. Until then, the nodes do not ask for it.
const password = "correct horse"

// access is how the clients in this process reach the nodes, as the role walle.
type access struct {
	world *world
	certs string // the directory of walle cert; empty without TLS
}

func (a access) config(hosts string) (*pgx.ConnConfig, error) {
	security := "sslmode=disable password='" + password + "'"
	if a.certs != "" {
		security = fmt.Sprintf("sslmode=verify-full sslrootcert='%s' sslcert='%[2]s.crt' sslkey='%[2]s.key'",
			filepath.Join(a.certs, "ca.crt"), filepath.Join(a.certs, "user.walle"))
	}
	cfg, err := pgx.ParseConfig("host=" + hosts + " port=7432 user=walle dbname=walle connect_timeout=5 " + security)
	if err == nil {
		cfg.DialFunc, cfg.LookupFunc = a.world.net.Dial, a.world.names.lookUp
	}
	return cfg, err
}

// connect opens a session on a pod that has been ready, even while the pod's DNS name is stale.
func (a access) connect(ctx context.Context, p *pod) (*pgx.Conn, error) {
	cfg, err := a.config(p.hostName())
	if err != nil {
		return nil, err
	}
	cfg.LookupFunc = func(context.Context, string) ([]string, error) { return []string{p.address}, nil }
	return pgx.ConnectConfig(ctx, cfg)
}

// metrics scrapes a pod that has been ready. Like the kubelet, it does not verify the pod's certificate.
func (a access) metrics(ctx context.Context, p *pod) (string, error) {
	page := url.URL{Scheme: "http", Host: p.address + ":7434", Path: "/metrics"}
	if a.certs == "" {
		page.User = url.UserPassword("walle", password)
		return fetch(ctx, a.world, page.String(), nil)
	}
	page.Scheme = "https"
	pair, err := tls.LoadX509KeyPair(filepath.Join(a.certs, "user.walle.crt"), filepath.Join(a.certs, "user.walle.key"))
	if err != nil {
		return "", err
	}
	return fetch(ctx, a.world, page.String(), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}})
}

// checkRefuses returns an error unless a host refuses walle with a wrong password.
func (a access) checkRefuses(ctx context.Context, host string) error {
	cfg, err := a.config(host)
	if err != nil {
		return err
	}
	cfg.Password = "wrong"
	if cfg.TLSConfig != nil {
		cfg.TLSConfig.Certificates = []tls.Certificate{} // with nil, pgx would load sslcert, which is a proof too
	}
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err == nil {
		return errors.Join(fmt.Errorf("%s admits a wrong password", host), conn.Close(ctx))
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == "28P01" {
		return nil
	}
	return err
}

// session is a connection to one pod, which is opened again after an error. One goroutine uses it.
type session struct {
	access access
	pod    *pod
	conn   *pgx.Conn // nil before the first statement, and after an error
}

// run calls the given function with the session's connection, and a timeout of roundTimeout. It opens the connection
// if necessary.
func (s *session) run(ctx context.Context, statements func(context.Context, *pgx.Conn) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if s.conn == nil {
		if s.conn, err = s.access.connect(ctx, s.pod); err != nil {
			return err
		}
	}
	if err = statements(ctx, s.conn); err != nil {
		s.close()
	}
	return err
}

func (s *session) close() {
	if s.conn != nil {
		_ = s.conn.Close(context.Background()) // the connection may already be broken
		s.conn = nil
	}
}
