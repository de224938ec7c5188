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

// The audit trail says who has logged in or was refused, and who has changed what others can find or may do. Its lines
// are in the node's log:
//
//	login, login refused     a client
//	statement                one whose row says audited, that sets the role, or for which the role had no right
//	transaction              the end of one whose statements have said committed=false
//	slot                     a replication slot was created, streamed, advanced or dropped, or that has failed
//	claimed                  a session has won a claim; the statement's line has neither its term nor its parameters
//	fenced                   a session has lost its claim to another one
//	terminated               a session has ended another one
//
// No line has a password, or the token of a claim: sql.Source.Text leaves them out.
// Nor has any the values of rows, which could not be erased from a log.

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

// Statement notes the outcome of a statement, if that belongs to the trail. With always, it does. drafts says that its
// change belongs to the transaction.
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
		if told != nil { // any role could fill the log with a list of names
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

// isRefusal reports whether an error may be one about a missing right. A stream that the role may not see does not exist
// for it. An unknown name gets a line, too: without one it would be answered sooner than a hidden one.
func isRefusal(told *pgerror.Error) bool {
	return told != nil && (told.Code == pgerrcode.InsufficientPrivilege || told.Code == pgerrcode.UndefinedTable)
}

// claim notes a claim that the session has won.
func (t *AuditTrail) claim(c *Claim) {
	if t.node.cfg.Audit {
		t.Write("claimed", "stream", c.Desc().Label(), "term", uint64(c.Term()), "writer", c.writer)
	}
}

// loss notes why a session has lost its claim, if another one has taken the stream.
func (t *AuditTrail) loss(c *Claim, why error) {
	if engine.KindOf(why) == engine.KindFenced {
		t.Write("fenced", "stream", c.Desc().Label(), "term", uint64(c.Term()))
	}
}

// auditedText is how many bytes of a statement a line has.
const auditedText = 4 << 10

// auditedStatement is the text of a statement. A long one loses its comments first, or they could push out the rest.
// The constants of an append or a query are users' data, so only SET and the statements that are always audited keep them.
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
