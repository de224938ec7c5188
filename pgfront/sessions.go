package pgfront

import (
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/failure"
)

// This file gives other nodes, the catalog and the metrics access to the list of sessions.

// localSessions is the server as the node and package activity see it.
type localSessions struct{ server *Server }

func (l localSessions) List() (list []activity.Session) {
	for _, s := range l.server.sessionsNow() {
		list = append(list, s.Activity())
	}
	return list
}

func (l localSessions) Find(pid int32) (activity.Session, bool) {
	if s := l.server.sessionWith(pid); s != nil {
		return s.Activity(), true
	}
	return activity.Session{}, false
}

func (l localSessions) Signal(pid int32, signal activity.Signal) bool {
	switch s := l.server.sessionWith(pid); {
	case s != nil && signal == activity.Cancel:
		s.Interrupt(failure.ErrCancelled)
	case s != nil && signal == activity.Terminate:
		s.Life().Expel(failure.ErrShutdown)
	default:
		return false
	}
	return true
}

func (l localSessions) IsStopping() bool { return l.server.isStopping() }

func (l localSessions) RunningTimes() map[rights.OID]time.Duration {
	times := make(map[rights.OID]time.Duration)
	for _, conv := range l.server.sessionsNow() {
		times[conv.Access().SignedIn] += conv.Life().RunningFor()
	}
	return times
}

// SessionStates counts the sessions of this node by their state in walle.sessions.
func (s *Server) SessionStates() map[string]int {
	states := map[string]int{"active": 0, "idle": 0, "idle in transaction": 0, "idle in transaction (aborted)": 0}
	for _, conv := range s.sessionsNow() {
		states[conv.Life().Seen().State]++
	}
	return states
}

// expelDropped ends the sessions whose roles do not exist any more.
func (s *Server) expelDropped(now *rights.State) {
	for _, conv := range s.sessionsNow() {
		if _, exists := now.ByOID(conv.Access().SignedIn); !exists {
			conv.Life().Expel(access.ErrRoleGone)
		}
	}
}
