package supervisor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/physical"
	"github.com/walle-log/walle/failover/wal"
)

// shipper is the primary's synchronous standby: it appends the server's WAL to the stream, and then confirms it.
// Any goroutine may call confirm. Only one goroutine at a time may call the other methods.
type shipper struct {
	run     *run
	writer  *ledger.Writer
	drained context.Context // ends when the server has shut down, and its last record is in the stream
	drain   context.CancelFunc

	receiver *physical.Receiver // nil without a connection

	mu      sync.Mutex // keeps the confirmed positions in order, and is held to change the field started
	started bool       // the receiver has asked for WAL
}

func newShipper(r *run, w *ledger.Writer) *shipper {
	s := &shipper{run: r, writer: w}
	s.drained, s.drain = context.WithCancel(context.Background())
	return s
}

// connect makes the server keep its WAL from now on (P7).
func (s *shipper) connect(patience time.Duration) error {
	if s.receiver != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.run.ctx, patience)
	defer cancel()
	conn, err := s.run.Replicate(ctx)
	if err != nil {
		return err
	}
	s.receiver, err = physical.NewReceiver(ctx, conn)
	return err
}

func (s *shipper) disconnect() {
	s.setStarted(false)
	if s.receiver != nil {
		s.receiver.Close()
		s.receiver = nil
	}
}

func (s *shipper) setStarted(started bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = started
}

// next waits for the WAL that follows a state. If someone cancels or terminates the WAL sender, it connects again, and
// commits wait meanwhile.
func (s *shipper) next(state decide.State) ([]byte, error) {
	for failures := 0; ; {
		data, err := s.receive(state)
		if err == nil || errors.Is(err, physical.ErrShutDown) {
			return data, err
		}
		if !instance.HasCode(err, "57014", "57P01") { // a terminated sender may also close the connection without an error message
			failures++
		}
		s.disconnect()
		if failures > 4 || errors.Is(err, context.DeadlineExceeded) || !sleep(s.run.ctx, pollServer<<failures) {
			return nil, err
		}
	}
}

func (s *shipper) receive(state decide.State) ([]byte, error) {
	if !s.started {
		if err := s.connect(maxIO); err != nil {
			return nil, fmt.Errorf("connect as the synchronous standby: %w", err)
		}
		if err := s.receiver.Start(state.Timeline(), state.End); err != nil {
			return nil, err
		}
		s.setStarted(true)
	}
	return s.receiver.Next(s.run.ctx)
}

// ship runs until the server ends.
func (s *shipper) ship() error {
	defer s.disconnect()
	var appends sync.WaitGroup
	defer appends.Wait()
	window := newWindow()
	s.confirm()
	for state := s.writer.State(); ; {
		window.await()
		data, err := s.next(state)
		if errors.Is(err, physical.ErrShutDown) { // the server has waited for the last confirmation
			s.drain()
			return nil
		}
		if err != nil {
			return err
		}
		end := window.begin()
		wait := s.writer.Send(state.End, data)
		appends.Go(func() {
			defer end()
			if err := wait(); err != nil {
				s.run.fail(err)
			}
			s.confirm()
		})
		state.End += wal.Position(len(data))
	}
}

// confirm tells the server to acknowledge the commits that WALLE could now restore (P1).
func (s *shipper) confirm() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if durable := s.writer.State().Durable(); s.started && durable > 0 {
		_ = s.receiver.Confirm(durable) // if the connection is broken, reading from it fails too
	}
}

// keepConfirming repeats the last confirmation. A new WAL sender releases no commit until it has caught up, and there
// may be no further WAL afterwards to trigger another confirmation.
func (s *shipper) keepConfirming() error {
	for sleep(s.run.ctx, pollStream) {
		s.confirm()
	}
	return nil
}
