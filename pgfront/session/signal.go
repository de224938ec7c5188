package session

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgerror"
)

// CancelBackend is pg_cancel_backend.
func (q *QuerySession) CancelBackend(pid int32) (bool, error) {
	return q.session.signal(pid, activity.Cancel)
}

// TerminateBackend is pg_terminate_backend.
func (q *QuerySession) TerminateBackend(pid int32) (bool, error) {
	return q.session.signal(pid, activity.Terminate)
}

// signal signals a session on any node. A node that does not answer causes a warning rather than an error, so that a
// statement that signals many sessions continues with the remaining ones.
func (s *Session) signal(pid int32, signal activity.Signal) (bool, error) {
	ctx, all := s.life.Running(), s.node.activity
	nodes := s.node.cfg.Catalog.Snapshot().Nodes()
	other, unreachable := all.Find(ctx, nodes, pid)
	done := false
	if other != nil {
		if err := s.access.MaySignal(other, signal); err != nil {
			return false, err
		}
		done, unreachable = all.Signal(ctx, nodes, other, signal)
	}
	if done && signal == activity.Terminate {
		s.audit.Write("terminated", "other_pid", pid, "other_role", other.User, "other_node", other.Node)
	}
	s.warnUnreachable(unreachable, fmt.Sprintf("the session with PID %d may still be running", pid))
	return done, nil
}

func (s *Session) warnUnreachable(nodes []activity.Unreachable, consequence string) {
	for _, n := range nodes {
		s.out.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "node \"%s\" does not answer: %s", n.Node, consequence).
			WithDetail("Cause: %v.", n.Err).
			WithHint("If the node is running, repeat the statement there. A node that is down has no sessions."))
	}
}

// Sessions implements system.Session.
func (s systemSession) Sessions() []activity.Session { return s.node.activity.Local.List() }

// ClusterSessions implements system.Session.
func (s systemSession) ClusterSessions(ctx context.Context) ([]activity.Session, error) {
	snapshot, err := s.KnownCatalog(ctx)
	if err != nil {
		return nil, failure.Ended(ctx, err)
	}
	list, unreachable := s.node.activity.List(ctx, snapshot.Nodes())
	if ctx.Err() != nil {
		return nil, failure.Ended(ctx, ctx.Err())
	}
	s.warnUnreachable(unreachable, "its sessions are not listed")
	return list, nil
}

// currentName is the name of the role that has logged in, which may have been renamed since. Other goroutines call it,
// so it leaves out the transaction's draft.
func (s *Session) currentName() string {
	if role, ok := s.node.cfg.Catalog.Snapshot().Rights().ByOID(s.access.SignedIn); ok && !s.access.Believed {
		return role.Name
	}
	return s.user
}

// Activity returns what other sessions see of the session. Any goroutine may call it.
func (s Driver) Activity() activity.Session {
	now, inFlight := s.life.Seen(), s.out.box.InFlight()
	if inFlight > 0 && now.State == "idle" { // the goroutine is idle, but the client waits for appends
		now.State = "active"
	}
	d := activity.Session{
		Node: s.node.cfg.Node, PID: s.pid, Role: s.access.SignedIn, User: s.currentName(), Database: s.database,
		Client: s.conn.RemoteAddr().String(), Application: activity.Clip(now.Application),
		State: now.State, Statement: activity.Clip(now.Statement), QueryID: now.QueryID,
		Started: s.since, StateSince: now.Since, InFlight: inFlight,
	}
	d.Sender, d.TemporarySlots = s.slots.Activity()
	if state, ok := s.conn.TLS(); ok { // report the TLS version and the cipher by their OpenSSL names
		d.TLSVersion = strings.Replace(tls.VersionName(state.Version), " ", "v", 1)
		d.TLSCipher = tls.CipherSuiteName(state.CipherSuite)
	}
	return d
}
