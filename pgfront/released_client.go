package pgfront

import (
	"slices"

	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/settings"
)

// releasedClient are the settings with which package client of releases 0.3 and 0.4 connects.
var releasedClient = []login.Setting{
	{Name: "client_encoding", Value: "UTF8"}, {Name: "read_consistency", Value: "linearizable"},
	{Name: "statement_timeout", Value: "0"}, {Name: "idle_session_timeout", Value: "0"},
	{Name: "lock_timeout", Value: "2s"}, {Name: "heartbeat_interval", Value: "250ms"},
}

// isGoClient reports whether a client connects with these settings, as later releases of the package still do.
func isGoClient(given []login.Setting) bool {
	return !slices.ContainsFunc(releasedClient, func(s login.Setting) bool { return !slices.Contains(given, s) })
}

// withImpliedSettings adds what those releases rely on, but cannot say. Whatever a client does say takes precedence.
func withImpliedSettings(given []login.Setting) []login.Setting {
	if !isGoClient(given) {
		return given
	}
	return append([]login.Setting{{Name: settings.ChecksGaps, Value: "on"}, {Name: settings.ClosesToRelease, Value: "on"}}, given...)
}
