package access

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Permit represents a privilege on a stream that a role must keep for as long as an activity lasts, such as a scan, a
// tail, a claim or LISTEN. The activity calls Check regularly, so that a REVOKE stops it. A Permit is not safe for
// concurrent use.
type Permit struct {
	node   *Node
	user   rights.OID // the login role
	role   rights.OID // the role that the session acts as
	stream replication.StreamID
	name   string // the name of the stream, as the client knows it
	needs  rights.Privileges
	lease  time.Duration // a claim's lease, which the stream must allow; otherwise 0
	seen   *rights.State // the rights with which the last check passed
	draft  *state.Draft  // the transaction's uncommitted changes, which the check takes into account; or nil

	held    context.Context // see Hold
	within  context.Context // the parent context of held
	release func()
}

// Permit returns a Permit for the session's current role.
func (s *Session) Permit(d *state.Desc, needs rights.Privileges) Permit {
	return Permit{node: s.node, user: s.SignedIn, role: s.Current, stream: d.ID, name: d.Name, needs: needs}
}

// PermitInTransaction is Permit for something that ends with the transaction, which may have created the stream or
// granted the privilege.
func (s *Session) PermitInTransaction(d *state.Desc, needs rights.Privileges) Permit {
	p := s.Permit(d, needs)
	p.includeDraft(s.known())
	return p
}

// includeDraft makes the permit take the transaction's uncommitted changes into account. It also does the first check
// at once, using the session's view of the catalog. Otherwise Check would have to reapply all of those changes for
// each statement.
func (p *Permit) includeDraft(view *state.Snapshot) {
	if p.draft = view.Draft(); p.draft == nil {
		return
	}
	if base := p.node.catalog.Snapshot(); base.Edition() == view.Edition().Base() && p.CheckIn(view) == nil {
		p.seen = base.Rights()
	}
}

// IsCurrent reports whether PermitInTransaction would return a permit for the same role and changes.
func (s *Session) IsCurrent(p *Permit) bool {
	return p.role == s.Current && p.draft == s.known().Draft()
}

// PermitToClaim returns the Permit for a claim with the given lease.
func (s *Session) PermitToClaim(d *state.Desc, lease time.Duration) Permit {
	p := s.Permit(d, rights.Insert)
	p.lease = lease
	return p
}

// PermitToRead returns the Permit for a scan. The parameter granted is the actor that MayRun has accepted, or nil for
// the current role.
func (s *Session) PermitToRead(d *state.Desc, granted *rights.Actor) Permit {
	p := s.Permit(d, rights.Select)
	if granted != nil {
		p.role, p.seen = granted.Role.OID, granted.State
	}
	p.includeDraft(s.known())
	return p
}

// Role returns the role that needs the privilege.
func (p *Permit) Role() rights.OID { return p.role }

// Authority checks the permit, and returns what a sequencer or dispatcher needs to check it again with its own,
// possibly newer, rights. If the transaction has changed rights, the result is empty, because the other node does not
// know those changes. The commit of such a transaction checks the permit in a fresh catalog instead.
func (p *Permit) Authority() (sequencer.Authority, error) {
	if err := p.Check(); err != nil || p.draft.ChangesRights() {
		return sequencer.Authority{}, err
	}
	return sequencer.Authority{User: p.user, Role: p.role, Version: p.seen.Version}, nil
}

// IgnoreLease makes Check stop returning LeaseCapped.
func (p *Permit) IgnoreLease() { p.lease = 0 }

// Check returns an error once the role does not have the privilege any more.
func (p *Permit) Check() error {
	snapshot := p.node.catalog.Snapshot()
	now := snapshot.Rights()
	if now == p.seen {
		return nil
	}
	if view, conflict := p.draft.On(snapshot); conflict == nil {
		snapshot = view
	}
	err := p.CheckIn(snapshot)
	if err == nil {
		p.seen = now
	}
	return err
}

// CheckIn is like Check, but uses the given snapshot, which may be the view of a transaction.
func (p *Permit) CheckIn(snapshot *state.Snapshot) error {
	a, err := ActAs(snapshot.Rights(), p.user, p.role)
	d, _ := snapshot.StreamByID(p.stream)
	if err == nil && d.Consumer != nil {
		err = mayConsume(snapshot, a, &d)
	} else if err == nil {
		err = mayStill(snapshot, a, p.stream, p.name, p.needs)
	}
	if err == nil {
		err = p.node.mayGiveRows(a, p.needs)
	}
	if err == nil && !d.AllowsLease(p.lease) {
		err = errLeaseCapped(cluster.Noun(d), p.name, p.lease, d.MaxLease)
	}
	return err
}

// Hold checks the permit, and returns a context derived from ctx to wait with. The context ends when rights change or
// a stream is recovered. The caller must then check its permit and its pin again.
func (p *Permit) Hold(ctx context.Context) (context.Context, error) {
	if p.held != nil && p.held.Err() == nil && p.within == ctx {
		return p.held, nil
	}
	p.Close()
	same := p.node.unchanged() // get this context before the check, so that any later change ends the wait
	if err := p.Check(); err != nil {
		return nil, err
	}
	held, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(same, cancel)
	p.held, p.within, p.release = held, ctx, func() { stop(); cancel() }
	return held, nil
}

// Close cancels the context that Hold has returned.
func (p *Permit) Close() {
	if p.release != nil {
		p.release()
	}
	p.held, p.within, p.release = nil, nil, nil
}

// LeaseCapped is the error of a claim whose lease has become longer than the stream's max_lease. Its code makes a
// leader's loop claim again.
type LeaseCapped struct{ told *pgerror.Error }

func (e *LeaseCapped) Error() string { return e.told.Error() }
func (e *LeaseCapped) Unwrap() error { return e.told }

func errLeaseCapped(noun, name string, lease, limit time.Duration) error {
	return &LeaseCapped{pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "the claim of %s \"%s\" has ended", noun, name).
		WithDetail("Its lease is %v, and the %s's max_lease is now %v.", lease, noun, limit).
		WithHint("Use RELEASE %[1]s %[2]s, which ends the old lease at once, and then CLAIM %[1]s %[2]s again.",
			strings.ToUpper(noun), quote.Name(name))}
}
