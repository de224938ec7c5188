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

	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// conversation is the protocol's side of a conv: the messages of one client, and the statements and portals that they
// name. Its goroutine is the session's, and owns all fields unless they say otherwise.
type conversation struct {
	*session
	kinds  statementTable // the server's
	secret int32          // of requests to cancel; it never changes once the server has registered the conversation

	statements statements
	plans      planCache
	portals    portals
	overlapped overlappedInserts
	unchecked  *prepared // the statement that is starting, until pin has checked its plan
	// insertPortal is the memory of the unnamed portal if that is an INSERT of parameters, without RETURNING.
	insertPortal portal

	subscriber *subscriber // nil unless the client has connected for logical replication
	skipping   bool        // after an error, messages are passed over up to the Sync
	watch      watch
}

// newConversation opens a session for a client that has logged in, and welcomes the client.
func (s *Server) newConversation(client *login.Client) (_ *conversation, err error) {
	c := &conversation{kinds: s.kinds, statements: make(statements), portals: make(portals)}
	c.plans.conv, c.overlapped.conv, c.watch.conv = c, c, c
	if client.Replication {
		if err := s.admitSubscriber(); err != nil {
			return nil, err
		}
		c.subscriber = &subscriber{conv: c}
	}
	if c.session, err = s.node.newSession(client, c, c.portals, &c.overlapped); err != nil {
		return nil, err
	}
	if err := s.register(c); err != nil { // from here on other sessions find it
		c.abort(err)
		return nil, err
	}
	if err := c.Life().setReadDeadline(time.Time{}); err != nil {
		s.unregister(c)
		c.abort(err)
		return nil, err
	}
	c.welcome(client, c.secret)
	return c, nil
}

// serve runs the session until the client goes, or the server stops.
func (s *conversation) serve() {
	err := s.loop()
	s.Unlimited().sessionEnded()
	s.overlapped.drop()
	s.portals.closeAll()
	s.plans.clear()
	s.close(err)
}

// These make a conversation the session's protocol, together with pin, checkUnpinned and mayReplan.

func (s *conversation) preparedStatements() []pgcatalog.PreparedStatement { return s.statements.list() }
func (s *conversation) statementNamed(name string) sql.Statement {
	if kept, ok := s.statements[name]; ok {
		return kept.stmt
	}
	return nil
}
func (s *conversation) dropPlans() { s.plans.clear() }
func (s *conversation) isIrrevocable(stmt sql.Statement) bool {
	return s.kinds.kindOf(stmt).has(irrevocable)
}

// beginPrepared starts a statement: until end, it can be cancelled. The context is for what may take long.
func (s *conversation) beginPrepared(p *prepared) (ctx context.Context, end func()) {
	return s.begin(p.activityText(), p.audited().stmt.Fingerprint())
}

// loop answers messages. It returns nil after a Terminate, a *pgerror.Error that
// the client is to be told, or the connection's error.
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
		waits := !s.Reader().Ready() || s.Life().isEnding()
		if waits {
			if err := s.rest(); err != nil {
				return err
			}
		}
		kind, body, err := s.awaitMessage()
		s.noteMessage(kind)
		switch {
		case err != nil:
			if err := s.unread(kind, err); err != nil {
				return s.readError(err)
			}
		case kind == 'X':
			return nil
		case waits && s.Life().wake(): // it was stopped meanwhile
			return errShutdown
		default:
			if err := s.message(kind, body); err != nil {
				return err
			}
		}
	}
}

// unread goes on after an error of reading a message, if that can be.
func (s *conversation) unread(kind byte, err error) error {
	var refused *refusal
	if errors.As(err, &refused) && handlers[kind] != nil {
		s.refuseMessage(kind, refused.Reason)
		return nil
	}
	return err
}

// awaitMessage reads the next message, for which an idle session waits
// no longer than its settings say.
func (s *conversation) awaitMessage() (kind byte, body []byte, err error) {
	if err := s.Reader().Skip(); err != nil { // what was refused
		return 0, nil, err
	}
	limit, reason := s.Settings().Timeouts.Idle, errIdle
	if s.Tx().Block() {
		limit, reason = s.Settings().Timeouts.IdleInBlock, errIdleInBlock
	}
	if limit == 0 || s.Reader().Buffered() || s.Out().Box().InFlight() > 0 {
		return s.receive()
	}
	if err := s.Life().setReadDeadline(time.Now().Add(limit)); err != nil {
		return 0, nil, err
	}
	err = s.Reader().Fill()
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && !s.Life().isStopped():
		return 0, nil, reason
	case err != nil:
		return 0, nil, err
	}
	if err := s.Life().setReadDeadline(time.Time{}); err != nil {
		return 0, nil, err
	}
	return s.receive()
}

// refuseMessage answers a message that its handler has not seen.
func (s *conversation) refuseMessage(kind byte, err error) {
	if kind == 'P' { // see parseMessage
		s.statements.remove("")
	}
	s.fail(err)
	if kind == 'Q' {
		s.endQuery()
	} else {
		s.skipping = true
	}
}

// message does what one message asks for. An error ends the session; so does a
// panic, which costs no other client its session.
func (s *conversation) message(kind byte, body []byte) (err error) {
	defer func() {
		if bug := recover(); bug != nil {
			s.Config().Logger.Error("session ended by a bug", "pid", s.PID(), "panic", bug, "stack", string(debug.Stack()))
			err = &pgerror.Error{Code: pgerrcode.InternalError, Message: fmt.Sprintf("internal error: %v", bug), Hint: "This is a bug in WALLE; see the node's log."}
		}
	}()
	defer s.Life().endMessage()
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
	// Of a COPY that has failed: the client did not know yet.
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
	body, err := s.Encoding().decode(kind, body)
	if err != nil {
		s.refuseMessage(kind, err)
		return nil
	}
	if err := handler(s, body); err != nil {
		s.fail(err)
		s.skipping = true
	}
	return nil
}

// functionCall refuses the fast path, which is not followed by a Sync.
func (s *conversation) functionCall([]byte) error {
	s.fail(&pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "fastpath function calls are not supported"})
	s.sendReady()
	return nil
}

// receive reads the next message. Before it reads a long one it waits until there is room
// for it. The body of one that is ignored is not read.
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
	body, err = s.receiveBetween(kind, long.Length)
	return kind, body, err
}

// failedRefuses reports whether the transaction has failed, and does not accept a statement.
func (s *conversation) failedRefuses(stmt sql.Statement) bool {
	return s.Tx().Failed() && !s.kinds.kindOf(stmt).has(afterFailure)
}
