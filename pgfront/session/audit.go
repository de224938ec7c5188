package session

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// The audit trail records who logged in or was refused, and who changed objects or privileges. Its lines are in the
// node's log:
//
//	login, login refused     a client
//	statement                a statement that is marked as audited, sets the role, or lacked a privilege
//	transaction              the end of a transaction whose statements were logged with committed=false
//	slot                     a replication slot was created, streamed, advanced or dropped, or that has failed
//	claimed                  a session has won a claim; the statement's line has neither its term nor its parameters
//	fenced                   a session has lost its claim to another one
//	terminated               a session has ended another one
//
// No line has a password, or the token of a claim: sql.Source.Text leaves them out. No line contains row values
// either, because they could not be erased from a log.

// LevelAudit is the level of these lines. No --log-level hides it.
const LevelAudit = slog.Level(12)

func (n *Node) Audit(event string, about ...any) {
	if n.cfg.Audit {
		n.cfg.Logger.Log(context.Background(), LevelAudit, event, about...)
	}
}

// AuditTrail writes the lines of one session.
type AuditTrail struct {
	tx     *Transaction
	node   *Node
	access *access.Session
	who    []any // the attributes with which each line begins
}

func newAuditTrail(s *Session) AuditTrail {
	return AuditTrail{tx: &s.tx, node: s.node, access: &s.access,
		who: []any{"role", s.user, "client", s.conn.RemoteAddr().String(), "pid", s.pid}}
}

// Write writes a line. Any goroutine may call it.
func (t *AuditTrail) Write(event string, about ...any) {
	t.node.Audit(event, slices.Concat(t.who, about)...)
}

// Statement logs the outcome of a statement if it belongs in the audit trail. If the parameter always is true, the
// statement is logged in any case. The parameter drafts means that the statement's change takes effect only when its
// transaction commits.
func (t *AuditTrail) Statement(stmt sql.Statement, always, drafts bool, err error) {
	if !t.node.cfg.Audit {
		return
	}
	var told *pgerror.Error
	if err != nil {
		told = t.node.Explain(err)
	}
	unseen, roles := t.access.Missed, t.access.Requested
	t.access.Missed, t.access.Requested = false, nil
	if !always && roles == nil && !isRefusal(told) {
		return
	}
	about := []any{"statement", auditedStatement(stmt, always)}
	if a := t.access; a.Current != a.SignedIn {
		about = append(about, "as", a.RoleName(a.Current))
	}
	if told == nil {
		about = append(about, "outcome", "ok")
	} else {
		about = append(about, "outcome", told.Code, "error", clipped(told.Message))
	}
	if told == nil && drafts && t.tx.draft != nil { // a later line has the outcome of the transaction
		about = append(about, "committed", false)
	}
	if unseen && told != nil && told.Code == pgerrcode.UndefinedTable {
		about = append(about, "reason", "the stream exists, and the role may not see it")
	}
	about = append(about, "command", stmt.Tag())
	if object := ObjectOf(stmt, roles); object != "" {
		if told != nil { // shorten the text, because otherwise any role could fill the log with a long list of names
			object = clipped(object)
		}
		about = append(about, "object", object)
	}
	t.Write("statement", about...)
}

// Slot notes the outcome of a command or a function that uses a replication slot, and returns its error.
func (t *AuditTrail) Slot(command, slot string, err error) error {
	about := []any{"command", command, "object", slot}
	if err == nil {
		about = append(about, "outcome", "ok")
	} else {
		told := t.node.Explain(err)
		about = append(about, "outcome", told.Code, "error", clipped(told.Message))
	}
	t.Write("slot", about...)
	return err
}

// ObjectOf names what a statement is about: the roles that it has asked to become, or else its own object.
func ObjectOf(stmt sql.Statement, roles []string) string {
	if named, ok := stmt.(sql.HasObject); ok && roles == nil {
		return named.Object()
	}
	return strings.Join(roles, ", ")
}

// isRefusal reports whether an error may be caused by a missing privilege. That includes "relation does not exist",
// which is the answer for a stream that the role may not see. A name that really is unknown is logged too. Otherwise
// it would be answered faster than a hidden name, and the timing would reveal which streams exist.
func isRefusal(told *pgerror.Error) bool {
	return told != nil && (told.Code == pgerrcode.InsufficientPrivilege || told.Code == pgerrcode.UndefinedTable)
}

// claim notes a claim that the session has won.
func (t *AuditTrail) claim(c *Claim) {
	if t.node.cfg.Audit {
		t.Write("claimed", "stream", c.Desc().Label(), "term", uint64(c.Term()), "writer", c.writer)
	}
}

// loss logs that the session has lost its claim, if the cause is that another writer has claimed the stream.
func (t *AuditTrail) loss(c *Claim, why error) {
	if engine.KindOf(why) == engine.KindFenced {
		t.Write("fenced", "stream", c.Desc().Label(), "term", uint64(c.Term()))
	}
}

// auditedText is the maximum number of bytes of a statement's text in an audit line.
const auditedText = 4 << 10

// auditedStatement returns a statement's text for the audit trail. Comments are stripped from a long text first, so
// that they cannot push the statement itself past the limit. The constants in an append or a query are user data, so
// constants are kept only in SET and in the statements that are always audited.
func auditedStatement(stmt sql.Statement, always bool) string {
	if _, sets := stmt.(*sql.Set); !sets && !always {
		return stmt.Normalized()
	}
	text := stmt.Text()
	if len(text) > auditedText {
		text = sql.Compact(text)
	}
	return clipped(text)
}

func clipped(text string) string {
	if len(text) > auditedText {
		return strings.ToValidUTF8(text[:auditedText], "") + "…"
	}
	return text
}
