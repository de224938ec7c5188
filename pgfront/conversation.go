package pgfront

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// conversation is the protocol's side of a session. It reads the messages of one client, keeps the prepared statements and
// portals that these messages name, and drives the session through its steps.
//
// For example, a driver sends Parse, Bind, Execute and Sync. Parse makes a prepared statement with a plan, and Bind makes a
// portal of that statement and its arguments. Execute runs the plan, which gets only the session.Session, and then sends the
// result. Sync ends the implicit transaction. If any message fails, the conversation skips the others up to the Sync.
//
// The conversation and the session could be one type, since they have the same goroutine and the same lifetime. They
// are separate so that a statement cannot depend on the messages that carried it. The same INSERT runs from a Query, an
// Execute, an EXECUTE or an EXPLAIN ANALYZE, and only the conversation knows which of them it was.
//
// The session's goroutine owns all fields, unless they say otherwise.
type conversation struct {
	session.Driver
	cfg    *Config        // shared with the server
	kinds  statementTable // shared with the server
	secret int32          // authenticates cancel requests; constant once the conversation is registered

	statements statements
	plans      planCache
	portals    portals
	overlapped overlappedInserts
	unchecked  *prepared // the starting statement, until Pin has checked that its plan is current
	// insertPortal is the memory that the unnamed portal reuses if its statement is an INSERT of parameters without
	// RETURNING.
	insertPortal portal

	subscriber *subscriber // nil unless the client has connected for logical replication
	skipping   bool        // after an error, messages are ignored up to the Sync
	watch      watch
}

// newConversation opens a session for a client that has logged in, and welcomes the client.
func (s *Server) newConversation(client *login.Client) (_ *conversation, err error) {
	c := &conversation{cfg: s.cfg, kinds: s.kinds, statements: make(statements), portals: portals{named: make(map[string]*portal)}}
	c.plans.conv, c.overlapped.conv, c.watch.conv = c, c, c
	if client.Replication {
		if err := s.admitSubscriber(); err != nil {
			return nil, err
		}
		c.subscriber = &subscriber{conv: c}
	}
	if c.Driver, err = s.node.NewSession(client, c, &c.portals, &c.overlapped); err != nil {
		return nil, err
	}
	if err := s.register(c); err != nil { // from here on, other sessions can find this session
		c.Abort(err)
		return nil, err
	}
	if err := c.Life().SetReadDeadline(time.Time{}); err != nil {
		s.unregister(c)
		c.Abort(err)
		return nil, err
	}
	c.Welcome(client, c.secret)
	return c, nil
}

// serve runs the session until the client goes, or the server stops.
func (s *conversation) serve() {
	err := s.loop()
	s.Unlimited().SessionEnded()
	s.overlapped.drop()
	s.portals.closeAll()
	s.plans.clear()
	s.Close(err)
}

// The following methods implement session.Conversation, together with Pin, CheckUnpinned, MayReplan and VisitFollowing.

func (s *conversation) PreparedStatements() []pgcatalog.PreparedStatement { return s.statements.list() }
func (s *conversation) DropPlans()                                        { s.plans.clear() }
func (s *conversation) IsIrrevocable(stmt sql.Statement) bool {
	return s.kinds.kindOf(stmt).has(irrevocable)
}

// beginPrepared starts a statement, which can be cancelled until end is called. Use the context for anything that may
// block.
func (s *conversation) beginPrepared(p *prepared) (ctx context.Context, end func()) {
	return s.Begin(p.activityText(), p.audited().stmt.Fingerprint())
}

// loop answers messages. It returns nil after a Terminate, a *pgerror.Error that must be sent to the client, or the
// connection's error.
func (s *conversation) loop() error {
	for {
		if err := cmp.Or(s.Broken(), s.Out().Err()); err != nil {
			return err
		}
		if s.overlapped.pending() {
			if err := s.overlapped.beforeMessage(); err != nil {
				return err
			}
		}
		waits := !s.Reader().Ready() || s.Life().IsEnding()
		if waits {
			if err := s.Rest(); err != nil {
				return err
			}
		}
		kind, body, err := s.awaitMessage()
		s.NoteMessage(kind)
		switch {
		case err != nil:
			if err := s.unread(kind, err); err != nil {
				return s.ReadError(err)
			}
		case kind == 'X':
			return nil
		case waits && s.Life().Wake(): // the session was stopped while it waited
			return failure.ErrShutdown
		default:
			if err := s.message(kind, body); err != nil {
				return err
			}
		}
	}
}

// unread handles an error from reading a message. If the message was only refused, it tells the client and returns
// nil, so that the session continues.
func (s *conversation) unread(kind byte, err error) error {
	var refused *session.Refusal
	if errors.As(err, &refused) && handlers[kind] != nil {
		s.refuseMessage(kind, refused.Reason)
		return nil
	}
	return err
}

// awaitMessage reads the next message. The settings of an idle session limit how long it waits.
func (s *conversation) awaitMessage() (kind byte, body []byte, err error) {
	if err := s.Reader().Skip(); err != nil { // skip the rest of a refused message
		return 0, nil, err
	}
	limit, reason := s.Settings().Timeouts.Idle, failure.ErrIdle
	if s.Tx().Block() {
		limit, reason = s.Settings().Timeouts.IdleInBlock, failure.ErrIdleInBlock
	}
	if limit == 0 || s.Reader().Buffered() || s.Out().Box().InFlight() > 0 {
		return s.receive()
	}
	if err := s.Life().SetReadDeadline(time.Now().Add(limit)); err != nil {
		return 0, nil, err
	}
	err = s.Reader().Fill()
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && !s.Life().IsStopped():
		return 0, nil, reason
	case err != nil:
		return 0, nil, err
	}
	if err := s.Life().SetReadDeadline(time.Time{}); err != nil {
		return 0, nil, err
	}
	return s.receive()
}

// refuseMessage answers a message with an error, without calling the message's handler.
func (s *conversation) refuseMessage(kind byte, err error) {
	if kind == 'P' { // see parseMessage
		s.statements.remove("")
	}
	s.Fail(err)
	if kind == 'Q' {
		s.endQuery()
	} else {
		s.skipping = true
	}
}

// message handles one message. An error ends the session. A panic is turned into such an error, so that it does not
// affect other clients.
func (s *conversation) message(kind byte, body []byte) (err error) {
	defer func() {
		if bug := recover(); bug != nil {
			s.cfg.Logger.Error("session ended by a bug", "pid", s.PID(), "panic", bug, "stack", string(debug.Stack()))
			err = &pgerror.Error{Code: pgerrcode.InternalError, Message: fmt.Sprintf("internal error: %v", bug), Hint: "This is a bug in WALLE; see the node's log."}
		}
	}()
	defer s.Life().EndMessage()
	return s.answer(kind, body)
}

// handlers answer the messages of clients. After an error in the extended protocol, the session
// ignores messages up to the next Sync.
var handlers = [256]func(*conversation, []byte) error{
	'Q': (*conversation).simple,
	'P': (*conversation).parseMessage,
	'B': (*conversation).bindMessage,
	'D': (*conversation).describeMessage,
	'E': (*conversation).executeMessage,
	'C': (*conversation).closeMessage,
	'S': (*conversation).syncMessage,
	'H': (*conversation).flushMessage,
	'F': (*conversation).functionCall,
	// Ignore COPY messages that the client sent before it learned that the COPY had failed.
	'd': passOver, 'c': passOver, 'f': passOver,
}

func passOver(*conversation, []byte) error { return nil }

func (s *conversation) answer(kind byte, body []byte) error {
	handler := handlers[kind]
	if handler == nil {
		return pgerror.Protocol("invalid frontend message type %d", kind)
	}
	if s.skipping && kind != 'S' {
		return nil
	}
	body, err := s.Encoding().Decode(kind, body)
	if err != nil {
		s.refuseMessage(kind, err)
		return nil
	}
	if err := handler(s, body); err != nil {
		s.Fail(err)
		s.skipping = true
	}
	return nil
}

// functionCall refuses the fast path, which is not followed by a Sync.
func (s *conversation) functionCall([]byte) error {
	s.Fail(&pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "fastpath function calls are not supported"})
	s.SendReady()
	return nil
}

// receive reads the next message. Before reading a long message it waits for enough memory. It does not read the body
// of a long message that is going to be ignored.
func (s *conversation) receive() (kind byte, body []byte, err error) {
	kind, body, err = s.Reader().Message()
	if err == nil {
		return kind, body, nil
	}
	var long *wire.LongError
	if !errors.As(err, &long) {
		return kind, body, err
	}
	if s.skipping || kind == 'd' || handlers[kind] == nil {
		return kind, nil, nil
	}
	body, err = s.ReceiveBetween(kind, long.Length)
	return kind, body, err
}

// failedRefuses reports whether the transaction has failed and therefore refuses stmt.
func (s *conversation) failedRefuses(stmt sql.Statement) bool {
	return s.Tx().Failed() && !s.kinds.kindOf(stmt).has(afterFailure)
}
