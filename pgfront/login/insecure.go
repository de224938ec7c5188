package login

import (
	"net"
	"sync"
)

// insecureClients are those that AcceptInsecure has let in. While a cluster changes to TLS, the log and a metric show
// which ones still have to change.
type insecureClients struct {
	mu     sync.Mutex // guards what follows
	total  uint64
	logged map[insecureClient]struct{}
}

// insecureClient is a role on a machine: each is logged once.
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

// Insecure counts the sessions that AcceptInsecure has let in.
func (a *Authenticator) Insecure() uint64 {
	a.insecure.mu.Lock()
	defer a.insecure.mu.Unlock()
	return a.insecure.total
}

// refuseUnlessInsecure is for a client that cannot prove who it is. It returns the reason, unless AcceptInsecure lets
// such a client in as the first superuser.
func (p *Pending) refuseUnlessInsecure(user string, why error) error {
	if !p.auth.cfg.AcceptInsecure {
		return why
	}
	p.proof = ProofNone
	host, _, _ := net.SplitHostPort(p.conn.RemoteAddr().String()) // "" for a connection that is not TCP
	if p.auth.insecure.add(insecureClient{user, host}) {
		p.auth.cfg.Logger.Warn("let a client in that will be refused without --accept-insecure",
			"user", user, "client", host, "reason", why)
	}
	return nil
}
