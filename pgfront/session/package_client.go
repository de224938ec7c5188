package session

import (
	"slices"

	"github.com/walle-log/walle/pgfront/login"
)

// isGoPackage reports whether the startup parameters are those of WALLE's Go client (package client), which does not
// identify itself otherwise. Such a session gets lifecycle.ProgressSignal and sees tables as streams. For a generated
// key it gets an error instead of a warning.
func isGoPackage(given []login.Setting) bool {
	has := func(name, value string) bool { return slices.Contains(given, login.Setting{Name: name, Value: value}) }
	return has("read_consistency", "linearizable") && has("client_encoding", "UTF8") && has("statement_timeout", "0") &&
		has("idle_session_timeout", "0") && has("lock_timeout", "2s") && has("heartbeat_interval", "250ms")
}

// AsksForLine implements system.Session. The Go client needs the list of standbys: in every release, the leader of a
// partition hands it over only if standbys is '{}'.
func (s systemSession) AsksForLine() bool { return s.goPackage }
