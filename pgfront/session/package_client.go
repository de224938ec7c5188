package session

import (
	"slices"

	"github.com/walle-log/walle/pgfront/login"
)

// isGoPackage reports whether the startup parameters are those of WALLE's Go client (package client), which does not
// identify itself otherwise. A session of that client differs from others in these ways:
//
//   - While a statement waits for a bulk transfer between nodes, the client gets signs of life (lifecycle.ProgressSignal).
//   - The session sees tables as shared streams.
//   - INSERT … ON CONFLICT always fails if the row's key is generated, because a retry would get another key.
func isGoPackage(given []login.Setting) bool {
	has := func(name, value string) bool { return slices.Contains(given, login.Setting{Name: name, Value: value}) }
	return has("read_consistency", "linearizable") && has("client_encoding", "UTF8") && has("statement_timeout", "0") &&
		has("idle_session_timeout", "0") && has("lock_timeout", "2s") && has("heartbeat_interval", "250ms")
}

// AsksForLine implements system.Session. The line is the queue of claims that wait for a stream, and the column
// "standbys" lists them. The Go client needs that list: in every release, the leader of a partition hands the partition
// over to another instance only if standbys is '{}'.
func (s systemSession) AsksForLine() bool { return s.goPackage }
