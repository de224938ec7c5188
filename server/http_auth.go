package server

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/query/pgerror"
)

// forMonitors restricts h to the cluster's nodes, and to roles that may log in and have the rights of pg_monitor.
func (s *server) forMonitors(h http.Handler) http.Handler {
	return monitorsOnly{next: h, certs: s.certificates(), logins: s.sql.front.Logins()}
}

// monitorsOnly guards a page of the HTTP port.
type monitorsOnly struct {
	next   http.Handler
	certs  *certs.Directory // nil without --certs
	logins *login.Authenticator
}

func (m monitorsOnly) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := m.check(r)
	if err == nil {
		m.next.ServeHTTP(w, r)
		return
	}
	text, status := err.Error(), http.StatusForbidden
	if told, ok := errors.AsType[*pgerror.Error](err); ok {
		text = told.Printable().Message
	}
	switch {
	case login.IsWrongPassword(err):
		w.Header().Set("WWW-Authenticate", `Basic realm="walle", charset="UTF-8"`)
		status = http.StatusUnauthorized
	case err == login.ErrThrottled:
		status = http.StatusTooManyRequests
	case login.IsStarting(err):
		status = http.StatusServiceUnavailable
	}
	http.Error(w, text, status)
}

// check returns an error unless the client of a request may monitor the cluster.
func (m monitorsOnly) check(r *http.Request) error {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr) // the listener is TCP, so the address is valid
	from := net.TCPAddrFromAddrPort(addr)
	role, secret, named := r.BasicAuth()
	if m.certs != nil {
		if err := m.checkCertificate(r, from); err == nil || (!named && m.logins.IsStrict()) {
			return err
		}
	}
	secure := r.TLS != nil && r.TLS.HandshakeComplete
	return mayMonitor(m.logins.CheckBasic(r.Context(), from, secure, role, secret))
}

// checkCertificate returns an error unless the client's certificate belongs to a node, or to a role that may monitor
// the cluster. It needs --certs. r.TLS is then never nil: the listener sets it even for a client without TLS.
func (m monitorsOnly) checkCertificate(r *http.Request, from net.Addr) error {
	set, now := m.certs.Current(), time.Now()
	if _, err := set.Verify(r.TLS.PeerCertificates, certs.Node, now); err == nil {
		return nil
	}
	role, err := set.Verify(r.TLS.PeerCertificates, certs.User, now)
	if err != nil {
		return fmt.Errorf("this page needs a client certificate of the cluster, or a role's password: %w", err)
	}
	return mayMonitor(m.logins.CheckCertified(from, role))
}

// mayMonitor returns the login's error, or an error if the role that logged in lacks the rights of pg_monitor.
func mayMonitor(actor *rights.Actor, err error) error {
	if err == nil && !actor.Has(rights.PgMonitor) {
		return fmt.Errorf("this page needs the rights of pg_monitor: GRANT pg_monitor TO %s",
			quote.Name(actor.Role.Name))
	}
	return err
}
