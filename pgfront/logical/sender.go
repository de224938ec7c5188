package logical

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/replication"
)

// Source supplies the entries of a stream, as read through a slot.
type Source interface {
	// Next waits for the following entries, and returns some of them. They are valid until the next call.
	Next(context.Context) (Page, error)
	// WholeGroups returns the last entry that ends a group, at or before the given entry. It may be called while Next
	// waits.
	WholeGroups(context.Context, replication.EntryID) (replication.EntryID, error)
	// Confirm stores the subscriber's position. It is called once a second, even if the position is unchanged or Next
	// is waiting. It returns an error if the subscriber must stop.
	Confirm(context.Context, replication.EntryID) error
}

// Client is a connection in copy mode. Send and Receive may be called at the same time.
type Client interface {
	// Send writes whole messages. It blocks while the client does not read.
	Send(messages []byte) error
	// Receive returns the content of the next CopyData, or ErrCopyDone. It fails when ctx ends.
	Receive(context.Context) ([]byte, error)
}

// ErrCopyDone says that the client wants no more entries.
var ErrCopyDone = errors.New("the client has sent CopyDone")

// Sender streams entries to one subscriber. It holds at most one page of entries and flushAt bytes of messages, so a
// subscriber that does not read costs no more than that.
type Sender struct {
	Source  Source
	Client  Client
	Plugin  Plugin
	Timeout time.Duration // how long an idle subscriber may be silent; 0: for ever
	// SyncFrom is the position of a sync worker that has entries to catch up with, and otherwise 0: see handover.go.
	SyncFrom LSN

	asked chan struct{} // the subscriber wants a keepalive

	writing sync.Mutex // held while messages are made and sent; guards what follows
	out     wire.Buffer
	sent    replication.EntryID // the last entry whose commit message is in the buffer out, or has been sent
	longest int                 // the length of the longest message so far
	now     uint64              // the time in the messages that are being made

	mu       sync.Mutex // guards what follows. It is never held during a write
	status   Status
	reported LSN  // the highest position that the subscriber has reported as written, uncorrected
	reach    LSN  // how far a position plus a message length can exceed the message's position: see sum.go
	guessed  bool // a position in the field status was not reported exactly, so it may lie within a transaction
	// busyAt is when the subscriber last sent feedback, or was last sent another flushAt bytes. Sending less proves
	// nothing, because the kernel can buffer small messages for hours even if the subscriber hangs.
	busyAt  time.Time
	unheard int // bytes sent since busyAt
}

// Status is a row of pg_stat_replication. Nodes exchange it as JSON, so do not rename its fields.
type Status struct {
	Sent, Written, Flushed, Applied LSN // the subscriber reports the last three; each is 0 until it has been reported
	RepliedAt                       time.Time
}

const (
	flushAt           = 64 << 10
	confirmInterval   = time.Second
	keepaliveInterval = time.Second
	confirmTimeout    = 5 * time.Second
)

// Run sends the entries that follow the given entry, on the caller's goroutine. It returns nil when the client sends
// CopyDone. It starts three more goroutines, which keep working while Run waits for entries or for the client: one
// reads feedback, one stores it, and one sends keepalives.
func (s *Sender) Run(ctx context.Context, after replication.EntryID) error {
	s.asked, s.sent = make(chan struct{}, 1), after
	s.noteSent()
	if s.SyncFrom != 0 {
		if err := s.sendProbe(); err != nil {
			return err
		}
	}
	ctx, stop := context.WithCancelCause(ctx)
	var helpers sync.WaitGroup
	for _, helper := range []func(context.Context) error{s.listen, s.confirm, s.keepAlive} {
		helpers.Go(func() { stop(helper(ctx)) })
	}
	stop(s.stream(ctx))
	helpers.Wait()

	last := s.confirmOnce(ctx)
	if err := context.Cause(ctx); err != ErrCopyDone {
		return err
	}
	return cmp.Or(s.checkHandOver(), last)
}

// Status says how far the subscriber has come. Any goroutine may call it.
func (s *Sender) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// newEncoder returns an encoder for the method send.
func (s *Sender) newEncoder() *Encoder {
	return &Encoder{Plugin: s.Plugin, Emit: func(at LSN, message []byte) {
		s.longest = max(s.longest, len(message))
		s.dataLocked(shift(s.Plugin, at, len(message)), message)
	}}
}

func (s *Sender) stream(ctx context.Context) error {
	encoder := s.newEncoder()
	err := s.sendKeepalive(false) // tells the subscriber where it starts
	for err == nil && ctx.Err() == nil {
		var page Page
		if page, err = s.Source.Next(ctx); err == nil {
			err = s.send(encoder, page)
		}
	}
	return err
}

// send sends entries and then a keepalive, which makes a busy subscriber report its position.
func (s *Sender) send(encoder *Encoder, page Page) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.now = clock()
	for i := range page.Entries {
		if err := encoder.Add(page, i); err != nil {
			return cmp.Or(s.flushLocked(), err) // the subscriber gets everything that precedes the bad entry
		}
		if page.Entries[i].GroupEnd {
			s.sent = page.Entries[i].ID
		}
		if s.out.Len() >= flushAt {
			if err := s.flushLocked(); err != nil {
				return err
			}
		}
	}
	return s.flushLocked()
}

// dataLocked adds a plugin message to the output buffer.
func (s *Sender) dataLocked(at LSN, message []byte) {
	buf, mark := s.out.Begin('d')
	s.out.End(append(appendWords(append(buf, 'w'), uint64(at), uint64(at), s.now), message...), mark)
}

// flushLocked sends the buffered messages.
func (s *Sender) flushLocked() error {
	s.noteSent()
	return s.keepaliveLocked(EndOf(s.sent), false)
}

// noteSent updates the sent position. It must be called before the write, since the subscriber may answer before the
// write returns.
func (s *Sender) noteSent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Sent, s.reach = EndOf(s.sent), LSN(s.longest)
	s.unheard += s.out.Len()
	if s.unheard >= flushAt || s.busyAt.IsZero() {
		s.busyAt, s.unheard = time.Now(), 0
	}
}

func (s *Sender) sendKeepalive(wantsReply bool) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.keepaliveLocked(EndOf(s.sent), wantsReply)
}

// keepaliveLocked sends the buffered messages, followed by a keepalive. The keepalive's position must stand for the
// last commit sent (R2).
func (s *Sender) keepaliveLocked(at LSN, wantsReply bool) error {
	buf, mark := s.out.Begin('d')
	s.out.End(append(appendWords(append(buf, 'k'), uint64(at), clock()), flagByte(wantsReply)), mark)
	err := s.Client.Send(s.out.Bytes())
	s.out.Reset()
	return err
}

func clock() uint64 { return uint64(time.Now().UnixMicro() - pgEpoch) }
