package pgfront

import (
	"regexp"
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
)

// Some released clients rely on rules that they cannot ask for, and do not say who they are. This file has every place
// where a node recognizes one. A rule that weakens a check needs both the client's settings at the login and its exact
// statement, and applies to that statement alone, so that no other program gets it by accident.
//
//	client                    recognized by                 gets
//	package client            its settings                  progressSignal, which any client can ignore
//	the same, in 0.3 and 0.4  these, and its CLAIM          the two settings that later releases turn on themselves
//	walle load, 0.3 and 0.4   its setting, and its INSERT   duplicates that are left to COMMIT
//	all three packages        their settings                settings.TablesAsStreams
//	walle tail, 0.7           its SELECT                    the same, for that statement
//
// The list is closed: a new client asks for what it needs.

// releasedClient says which clients log in as a session's client has.
type releasedClient struct {
	likePackage, likeScriptPackage, likeLoad bool
	plansTail                                bool // see isScanOfTail
}

func recognizeClient(given []login.Setting) releasedClient {
	has := func(name, value string) bool { return slices.Contains(given, login.Setting{Name: name, Value: value}) }
	linearizable := has("read_consistency", "linearizable")
	return releasedClient{
		likeLoad: linearizable,
		likePackage: linearizable && has("client_encoding", "UTF8") && has("statement_timeout", "0") &&
			has("idle_session_timeout", "0") && has("lock_timeout", "2s") && has("heartbeat_interval", "250ms"),
	}
}

// settingsOfScriptPackages begins the first query of the packages for Python and TypeScript, up to 0.8.
const settingsOfScriptPackages = "SET strict = on; SET read_consistency = 'linearizable'; SET statement_timeout = 0;\n  "

func (c *releasedClient) noteQuery(text string) {
	c.likeScriptPackage = c.likeScriptPackage || strings.HasPrefix(text, settingsOfScriptPackages)
}

func (c releasedClient) needsTablesAsStreams() bool {
	return c.likePackage || c.likeScriptPackage || c.plansTail
}

// promises reports whether settings.ChecksGaps or settings.ClosesToRelease holds for a claim. A value that the client
// or its role has given takes precedence.
func (c releasedClient) promises(name string, current *settings.Session, claim *sql.ClaimStream) bool {
	return current.Get(name) == "on" || (c.likePackage && !current.IsGiven(name) && isClaimOfPackage(claim))
}

// isClaimOfPackage reports whether the options are renew = 'client', token = $1, attempt = $2, writer = $3, and
// perhaps lease = $4.
func isClaimOfPackage(claim *sql.ClaimStream) bool {
	form := ""
	for _, opt := range claim.Options {
		if opt.Expression != nil {
			opt.Value = "$"
		}
		form += opt.Name + "=" + opt.Value + " "
	}
	const usual = "renew=client token=$ attempt=$ writer=$ "
	return form == usual || form == usual+"lease=$ "
}

var probeOfLoad = regexp.MustCompile(`^INSERT INTO ("[^"]*")+ VALUES \(\$1(, \$\d+)*\) RETURNING ("[^"]*")+(, ("[^"]*")+)*$`)

// isProbeOfLoad reports whether the running statement is the one with which walle load resumes: it inserts rows that
// exist, reads from RETURNING how they are stored, and rolls back. The load prepares it with a Parse message.
func (c releasedClient) isProbeOfLoad(prepared statements, running *insertPlan) bool {
	p := prepared["stored"]
	return c.likeLoad && p.hasPlan(running) && p.source == nil && probeOfLoad.MatchString(p.stmt.Text())
}

var scanOfTail = regexp.MustCompile(`^SELECT tableoid, \* FROM .+ WHERE entry_id BETWEEN \d+ AND \d+ AND term <= \d+ AND `)

// isScanOfTail reports whether walle tail is going to take the first columns of a result for the ids.
func isScanOfTail(stmt *sql.Select) bool { return scanOfTail.MatchString(stmt.Text()) }
