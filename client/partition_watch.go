package client

import (
	"context"
	"errors"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"
)

// description is a row of walle.streams.
type description struct {
	extent       // without the last term; first is 0 if the node cannot tell
	recoveries   int64
	hasRetention bool
}

const describeStreams = "SELECT name, stream_id, created_at, first_entry_id, tail_entry_id, " +
	"cardinality(recovery_points)::bigint, greatest(retention_ms, retention_bytes) FROM walle.streams WHERE name = "

func descriptionOf(row [][]byte) description {
	last := Position{Stream: identity{bigint(row[1]), bigint(row[2])}.fingerprint(), Entry: bigint(row[4])}
	return description{extent{bigint(row[3]), last}, bigint(row[5]), bigint(row[6]) > 0}
}

// describe reads the stream's row of walle.streams. It needs a majority of the stream's members.
func (s stream) describe(conn *conn) (description, error) {
	conn.sendPrepared(describeStreams+"$1", s)
	conn.wire.SendSync(&pgproto3.Sync{})
	_, rows, err := conn.rows()
	if err != nil {
		return description{}, err
	}
	if len(rows) == 1 && descriptionOf(rows[0]).first != 0 {
		return descriptionOf(rows[0]), nil
	}
	if _, err := s.identify(conn); err != nil {
		return description{}, err
	}
	return description{}, conn.fail(errors.New("it cannot tell where the stream ends"))
}

// refresh asks where the stream begins and ends, until a majority of its members answers.
func (p *partition) refresh() (tail int64, err error) {
	var d description
	err = p.client.askInTurn(p.ctx, p.stream, func(conn *conn) (err error) {
		d, err = p.stream.describe(conn)
		return err
	})
	if err != nil {
		return 0, p.explainAbsence(p.ctx, err)
	}
	defer signal(p.wake)
	raise(&p.recoveries, d.recoveries)
	return d.last.Entry, p.noteExtent(d.extent)
}

// watch listens for notifications until the replica stops. Before it repeats a LISTEN, it waits until the stream
// has a majority, as start did before the first LISTEN. Without a majority, the statement would stall a shared
// session.
func (p *partition) watch() {
	again := false
	err := p.client.retry(p.ctx, p.stream, func() error {
		if again {
			if _, err := p.refresh(); err != nil {
				return err
			}
		}
		again = true
		conn, err := p.group.listeners.connect(p.ctx, p.stream)
		if err != nil {
			return err
		}
		defer conn.close()
		defer context.AfterFunc(p.ctx, conn.close)()
		p.listening.Store(conn)
		return p.listen(conn)
	})
	p.stop(p.explainLoss(p.ctx, err))
}

// listenAgain makes watch look at the stream anew.
func (p *partition) listenAgain() {
	if conn := p.listening.Load(); conn != nil {
		conn.close()
	}
}

func (p *partition) listen(conn *conn) error {
	leave := p.client.queries.enter(p.ctx)
	conn.send("LISTEN " + p.stream.sql())
	conn.send("LISTEN " + (writerChannel + p.stream).sql())
	err := conn.flush()
	leave()
	defer p.attentive.Store(false)
	answers := 0
	for err == nil {
		var msg pgproto3.BackendMessage
		msg, err = conn.receive()
		switch msg := msg.(type) {
		case *pgproto3.ReadyForQuery:
			answers++
			if answers == 2 {
				_, err = p.refresh() // for the entries from before the LISTEN
				p.attentive.Store(true)
				p.started()
			}
		case *pgproto3.NotificationResponse:
			err = p.notified(msg)
		case *pgproto3.NoticeResponse: // the stream was dropped, or may not be read any more
			err = temporaryError{errors.New(msg.Message)}
		}
	}
	return interruptedIf(answers == 2, err)
}

func (p *partition) notified(msg *pgproto3.NotificationResponse) error {
	defer signal(p.wake)
	if msg.Channel == string(p.stream) {
		tail, err := strconv.ParseInt(msg.Payload, 10, 64)
		raise(&p.machine.tail, tail)
		return err
	}
	l, err := p.stream.leaderOf(msg)
	if err != nil {
		return err
	}
	p.observed.Store(&l)
	if l == (Leader{}) {
		p.vacantSince.CompareAndSwap(0, int64(now()))
	} else {
		p.vacantSince.Store(0)
	}
	p.newLeader.notify()
	return nil
}
