package client

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// sharedSession lets many partitions use one session. Each has a [seat], which looks like a connection of its own, so a
// claim appends, renews and moves exactly as it would with its own session. A link is a claim's pipeline of requests.
//
//	link of p1 ── seat ──┐   whole requests, each up to its Sync
//	link of p2 ── seat ──┼──────────────────────────────────────►  node
//	link of p3 ── seat ──┘ ◄─ replies in the same order; notices by the name of their stream
//
// Replies are ordered, so a stream that stalls holds up all seats. The session then fails as a whole, early enough for
// the claims to move to other sessions. It marks the seat whose reply was due as blamed, so that this claim gets its
// own session (see route).
type sharedSession struct {
	pool   *sessionPool
	conn   *conn         // set before opened is closed
	opened chan struct{} // never closed if the session fails to connect
	ctx    context.Context
	end    context.CancelCauseFunc

	// The node runs CLAIM, RELEASE and LISTEN one after the other, each with round trips to the members. The field turn
	// is a lock that keeps only one such statement in flight, so that an append or a renewal never waits behind a
	// hundred of them.
	turn chan struct{}
	wake chan struct{} // there is something to send

	mu       sync.Mutex // guards what follows, and the seats' buffers
	seats    map[stream]*seat
	unsent   []byte
	requests []sharedRequest // without a reply, oldest first
}

// sharedRequest is a run of messages that ends with a Sync.
type sharedRequest struct {
	seat    *seat // nil if the reply is to be dropped
	hasTurn bool
	sent    time.Duration // by now()
}

func newSharedSession(pool *sessionPool) *sharedSession {
	s := &sharedSession{
		pool: pool, opened: make(chan struct{}), turn: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		seats: make(map[stream]*seat),
	}
	s.ctx, s.end = context.WithCancelCause(pool.ctx)
	return s
}

// run serves the seats until the session fails, or the pool ends it.
func (s *sharedSession) run() {
	conn, err := s.pool.client.connect(s.ctx)
	if err != nil {
		s.end(err)
		return
	}
	defer conn.close()
	if err := s.pool.prepare(conn); err != nil {
		s.end(err)
		return
	}
	conn.expect(false)
	s.conn = conn
	close(s.opened)
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(s.sendAll)
	err = s.receiveAll()
	if conn.successor != nil { // each claim finds a new seat for itself
		conn.successor.terminate()
	}
	s.blame(err)
	err = conn.fail(err)
	if conn.scout != nil && s.ctx.Err() == nil {
		s.pool.client.log().Info("walle: the claims of a session leave their node", "claims", s.occupied(), "reason", err)
	}
	s.end(err)
}

func (s *sharedSession) occupied() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.seats)
}

// moveBy returns the time by which the moves of all the session's claims must be complete. It allows a tenth of the
// lease for the logins of those moves.
func (s *sharedSession) moveBy() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := time.Duration(forever)
	for _, seat := range s.seats {
		if c := seat.claim.Load(); c != nil {
			first = min(first, c.moveBy()-c.Lease()/10)
		}
	}
	return first
}

// evict closes the seat of a stream, if it has one.
func (s *sharedSession) evict(name stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seat := s.seats[name]; seat != nil {
		seat.closeLocked("")
	}
}

// encode returns the wire format of the messages. Encoding could fail only for a message of more than 2 GiB.
func encode(messages ...pgproto3.Message) (data []byte) {
	for _, m := range messages {
		data, _ = m.Encode(data)
	}
	return data
}

// queueLocked adds a request behind all others.
func (s *sharedSession) queueLocked(r sharedRequest, messages []byte) {
	r.sent = now()
	s.requests, s.unsent = append(s.requests, r), append(s.unsent, messages...)
	s.conn.expect(true)
	signal(s.wake)
}

// sendAll also sends an empty request now and then, so that the watchdog finds a frozen node.
func (s *sharedSession) sendAll() {
	ping := time.NewTicker(auditEvery)
	defer ping.Stop()
	var batch []byte
	for {
		select {
		case <-s.wake:
			// Go first runs the goroutine that was woken last, so let other seats queue their requests too.
			runtime.Gosched()
		case <-ping.C:
			s.mu.Lock()
			s.queueLocked(sharedRequest{}, encode(&pgproto3.Sync{}))
			s.mu.Unlock()
			batch = nil // frees the memory of a burst
			continue
		case <-s.ctx.Done():
			s.conn.close() // a Terminate would release the claims that are on their way to other sessions
			return
		}
		s.mu.Lock()
		batch, s.unsent = s.unsent, batch[:0]
		s.mu.Unlock()
		if _, err := s.conn.Write(batch); err != nil {
			return // the receiver fails too, after the replies that have arrived
		}
	}
}

// maxFailures is how many consecutive errors, such as a missing majority, are blamed on the node and end the
// session. Fewer errors affect only their own seats, because moving hundreds of other claims would deepen an
// overload.
const maxFailures = 4

func (s *sharedSession) receiveAll() error {
	failures := 0
	var reply []byte
	claimed := false // reply is the answer to a successful CLAIM
	for {
		s.pool.watch(s)
		msg, err := s.conn.wire.Receive()
		if err != nil {
			return err
		}
		switch msg := msg.(type) {
		case *pgproto3.NotificationResponse:
			failures = 0
			s.notify(msg)
			continue
		case *pgproto3.NoticeResponse:
			s.notice(msg)
			continue
		case *pgproto3.CommandComplete:
			claimed = bytes.HasPrefix(msg.CommandTag, []byte("CLAIM"))
		case *pgproto3.ErrorResponse:
			if refusal := newServerError(msg); refusal.isNodeFailure() && !hasCode(refusal, codeRepeat) {
				failures++
				if failures == maxFailures || refusal.SeverityUnlocalized == "FATAL" {
					return refusal
				}
				s.blame(refusal)
			}
		case *pgproto3.DataRow:
			failures = 0
		}
		if reply, err = msg.Encode(reply); err != nil {
			return err
		}
		if _, complete := msg.(*pgproto3.ReadyForQuery); complete {
			if err := s.answered(reply, claimed); err != nil {
				return err
			}
			reply, claimed = reply[:0], false
		}
	}
}

// answered hands a reply to the seat of the oldest request.
func (s *sharedSession) answered(reply []byte, claimed bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.requests) == 0 {
		return errors.New("it has sent an answer without a request")
	}
	r := s.requests[0]
	s.requests[0], s.requests = sharedRequest{}, s.requests[1:]
	s.conn.expect(len(s.requests) > 0)
	if r.hasTurn {
		<-s.turn
	}
	s.pool.noteReply(now()-r.sent, claimed)
	if r.seat != nil {
		r.seat.deliverLocked(reply)
	}
	return nil
}

func (s *sharedSession) notify(msg *pgproto3.NotificationResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range []string{msg.Channel, strings.TrimPrefix(msg.Channel, writerChannel)} {
		if seat := s.seats[stream(name)]; seat != nil {
			seat.deliverLocked(encode(msg))
			return
		}
	}
}

// notice passes a notice about a lost claim or a dropped stream to the seats whose stream it names. A seat reacts
// only by checking with the node, so a wrong match does no harm.
func (s *sharedSession) notice(msg *pgproto3.NoticeResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, seat := range s.seats {
		if strings.Contains(msg.Message, `"`+string(name)+`"`) {
			seat.deliverLocked(encode(msg))
		}
	}
}

// blame marks the seat of the oldest request, if the failure may be that of its stream and not of the node.
func (s *sharedSession) blame(err error) {
	refusal, refused := errors.AsType[serverError](err)
	ofStream := errors.Is(err, errLate) || (refused && refusal.SeverityUnlocalized != "FATAL")
	s.mu.Lock()
	defer s.mu.Unlock()
	if ofStream && len(s.requests) > 0 && s.requests[0].seat != nil {
		s.requests[0].seat.blamed.Store(true)
	}
}
