package pgfront

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/replication"
)

// permit is a privilege on a stream that a role needs as long as something goes on: a scan, a follower, a claim,
// LISTEN. One goroutine at a time uses it.
type permit struct {
	server *Server
	user   rights.OID // that has signed in
	role   rights.OID // that it acts as
	stream replication.StreamID
	name   string // the stream's, as the client knows it
	needs  rights.Privileges
	lease  time.Duration // of a claim, which the stream must allow; otherwise 0
	seen   *rights.State // in which the role had it

	held    context.Context // see hold
	within  context.Context // of which held is a part
	release func()
}

// permit returns one for the role in whose name the session acts.
func (s *session) permit(d *state.Desc, needs rights.Privileges) permit {
	return permit{server: s.server, user: s.access.signedIn, role: s.access.role(), stream: d.ID, name: d.Name, needs: needs}
}

// permitToClaim returns one for a claim with a lease.
func (s *session) permitToClaim(d *state.Desc, lease time.Duration) permit {
	p := s.permit(d, rights.Insert)
	p.lease = lease
	return p
}

// check returns an error once the role does not have the privilege any more.
func (p *permit) check() error {
	snapshot := p.server.cfg.Catalog.Snapshot()
	now := snapshot.Rights()
	if now == p.seen {
		return nil
	}
	a, err := actAs(now, p.user, p.role)
	d, _ := snapshot.StreamByID(p.stream)
	if err == nil && d.Consumer != nil {
		err = mayConsume(snapshot, a, &d)
	} else if err == nil {
		err = mayStill(snapshot, a, p.stream, p.name, p.needs)
	}
	if err == nil && !d.AllowsLease(p.lease) {
		err = errLeaseCapped(cluster.Noun(d), p.name, p.lease, d.MaxLease)
	}
	if err == nil {
		p.seen = now
	}
	return err
}

// hold returns a context for a wait within ctx. It ends when rights change or a stream is recovered: then the caller has
// to check its permit and its pin again.
func (p *permit) hold(ctx context.Context) (context.Context, error) {
	if p.held != nil && p.held.Err() == nil && p.within == ctx {
		return p.held, nil
	}
	p.close()
	same := p.server.rightsNow.same() // before the check: what changes after it ends the wait
	if err := p.check(); err != nil {
		return nil, err
	}
	held, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(same, cancel)
	p.held, p.within, p.release = held, ctx, func() { stop(); cancel() }
	return held, nil
}

// close ends what hold has returned.
func (p *permit) close() {
	if p.release != nil {
		p.release()
	}
	p.held, p.within, p.release = nil, nil, nil
}

// rightsNow wakes those who wait when rights change.
type rightsNow struct {
	mu     sync.Mutex // guards what follows
	state  *rights.State
	ctx    context.Context // ends when state is replaced
	cancel context.CancelFunc
}

// same returns a context that ends with the next change.
func (r *rightsNow) same() context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx == nil {
		r.ctx, r.cancel = context.WithCancel(context.Background())
	}
	return r.ctx
}

// set takes the newest state, and reports whether it is new.
func (r *rightsNow) set(now *rights.State) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now == r.state {
		return false
	}
	r.state = now
	r.wakeLocked()
	return true
}

func (r *rightsNow) wake() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wakeLocked()
}

func (r *rightsNow) wakeLocked() {
	if r.cancel != nil {
		r.cancel()
		r.ctx, r.cancel = nil, nil
	}
}

// watchCatalog puts changes of rights, and a drain of this node, in force for what goes on already, until stop is closed.
func (s *Server) watchCatalog(stop <-chan struct{}) {
	for recovered := s.cfg.Engine.Pins.Recoveries(); ; {
		replaced := s.cfg.Catalog.Watch()
		now := s.cfg.Catalog.Snapshot().Rights()
		changed, drained := s.rightsNow.set(now), s.isDrained()
		if changed {
			s.shares.forgetDropped(now)
			s.cluster.Usage.Local.ForgetDropped(now)
			for _, session := range s.sessionsNow() {
				if _, exists := now.ByOID(session.access.signedIn); !exists {
					session.life.expel(errRoleGone)
				}
			}
		}
		if changed || drained {
			s.watchers.check(drained)
		}
		select {
		case <-replaced:
		case <-recovered:
			recovered = s.cfg.Engine.Pins.Recoveries()
			s.rightsNow.wake()
		case <-stop:
			return
		}
	}
}
