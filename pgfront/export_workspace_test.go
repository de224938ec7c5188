package pgfront

import "github.com/walle-log/walle/query/memory"

// Workspaces returns how many long statements hold a workspace.
func (s *Server) Workspaces() (n int64) {
	for _, conv := range s.sessionsNow() {
		n += conv.Account().Borrowed(memory.Work) / memory.WorkspaceBytes
	}
	return n
}

// Claims returns how many claims the sessions keep.
func (s *Server) Claims() (n int) {
	for _, conv := range s.sessionsNow() {
		n += conv.Claims().Len()
	}
	return n
}
