package login

import (
	"net"
	"sync"
)

// insecureClients tracks the clients that were admitted only because of AcceptInsecure. While a cluster migrates to
// TLS, the log and a metric show which clients have yet to migrate.
type insecureClients struct {
	mu     sync.Mutex // guards what follows
	total  uint64
	logged map[insecureClient]struct{}
}

// insecureClient is a role together with the machine from which it connects. Each such pair is logged once.
type insecureClient struct{ role, host string }

// maxInsecureLogged bounds the lines in the log, and the memory for them.
const maxInsecureLogged = 1000

// add counts a client, and reports whether it is new.
func (i *insecureClients) add(who insecureClient) (news bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.total++
	if _, known := i.logged[who]; known || len(i.logged) >= maxInsecureLogged {
		return false
	}
	if i.logged == nil {
		i.logged = make(map[insecureClient]struct{})
	}
	i.logged[who] = struct{}{}
	return true
}

// Insecure counts the sessions and HTTP requests that AcceptInsecure has let in.
func (a *Authenticator) Insecure() uint64 {
	a.insecure.mu.Lock()
	defer a.insecure.mu.Unlock()
	return a.insecure.total
}

// tolerate takes the reason why a strict node (see IsStrict) would refuse the client, and normally returns that reason.
// With AcceptInsecure, tolerate returns nil instead, and the login continues as on a node without certificates.
func (p *Pending) tolerate(reason error) error {
	if !p.auth.cfg.AcceptInsecure {
		return reason
	}
	if p.tolerated == nil {
		p.tolerated = reason
	}
	return nil
}

// noteTolerated counts and logs an admitted client that a strict node would have refused. It does nothing if reason
// is nil.
func (a *Authenticator) noteTolerated(from net.Addr, user string, reason error) {
	if reason == nil {
		return
	}
	host, _, _ := net.SplitHostPort(from.String()) // "" for a connection that is not TCP
	if a.insecure.add(insecureClient{user, host}) {
		a.cfg.Logger.Warn("let a client in that will be refused without --accept-insecure",
			"user", user, "client", host, "reason", reason)
	}
}
