package session

import (
	"slices"

	"github.com/walle-log/walle/pgfront/login"
)

// isGoPackage reports whether a session has logged in as package client does, which does not say who it is. It gets
// lifecycle.ProgressSignal, sees tables as streams, and is refused instead of warned of a generated key.
func isGoPackage(given []login.Setting) bool {
	has := func(name, value string) bool { return slices.Contains(given, login.Setting{Name: name, Value: value}) }
	return has("read_consistency", "linearizable") && has("client_encoding", "UTF8") && has("statement_timeout", "0") &&
		has("idle_session_timeout", "0") && has("lock_timeout", "2s") && has("heartbeat_interval", "250ms")
}

// AsksForLine is system.Session's. The leader of a partition hands it over only if standbys is '{}', in every release.
func (s systemSession) AsksForLine() bool { return s.goPackage }
