package pgfront

import "github.com/walle-log/walle/query/memory"

// Workspaces returns how many long statements hold a workspace.
func (s *Server) Workspaces() (n int64) {
	for _, session := range s.sessionsNow() {
		n += session.account.Borrowed(memory.Work) / memory.WorkspaceBytes
	}
	return n
}

// Claims returns how many claims the sessions keep.
func (s *Server) Claims() (n int) {
	for _, session := range s.sessionsNow() {
		n += session.claims.Len()
	}
	return n
}
