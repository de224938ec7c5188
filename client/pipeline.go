package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// pipeline is the connection that all calls of Publish to one stream share. One goroutine sends batches, and another
// matches the answers to them. After an error that concerns the node or a statement, it is retired: it sends nothing
// more, but waits for the answers that are due, since leaving would make their outcomes unknown.
type pipeline struct {
	client *Client
	stream stream

	opened chan struct{} // closed when the next three fields are set
	err    error
	conn   *conn
	layout layout

	wake     chan struct{}    // there is something to send
	prepared map[shape]string // names of the statements; the sender owns it

	mu      sync.Mutex // guards what follows
	unsent  []*batch   // a caller is waiting for each of these batches
	sent    []*batch   // sent and not answered, oldest first
	retired bool
}

// batch is one attempt to append the events of a call.
type batch struct {
	rows []encodedEvent
	done chan struct{} // closed when the outcome is set
	outcome
}

type outcome struct {
	receipt Receipt // zero if the last row was skipped
	err     error
	unknown bool // in spite of err, the batch may be appended

	uncompared bool // a repeated row cannot be compared, because its version is trimmed
}

// A pipeline is slower to leave its node than a claim is, because leaving makes the outcomes of its batches
// unknown. publishTimeout is shorter than publishPatience, so a node that finds no sequencer says so before the
// pipeline gives up.
const (
	publishProbeAfter = time.Second
	publishTimeout    = "5s"
	publishPatience   = 8 * time.Second
	publishIdle       = time.Minute // an idle connection is closed after this time
)

var errRetired = temporaryError{errors.New("the connection is being replaced")}

// pipeline returns the open pipeline of a stream.
func (c *Client) pipeline(ctx context.Context, s stream) (*pipeline, error) {
	c.mu.Lock()
	p, closed := c.pipelines[s], context.Cause(c.ctx)
	if p == nil && closed == nil {
		p = &pipeline{client: c, stream: s, opened: make(chan struct{}), wake: make(chan struct{}, 1)}
		c.pipelines[s] = p
		c.running.Go(p.run)
	}
	c.mu.Unlock()
	if closed != nil {
		return nil, closed
	}
	select {
	case <-p.opened:
		return p, p.err
	case <-ctx.Done():
		return nil, temporaryError{ctx.Err()}
	}
}

func (p *pipeline) run() {
	ctx, cancel := context.WithCancel(p.client.ctx)
	defer cancel()
	if p.err = p.open(ctx); p.err != nil {
		p.forget()
		close(p.opened)
		return
	}
	close(p.opened)
	var sender sync.WaitGroup
	sender.Go(func() { p.sendAll(ctx) })
	err := p.receiveAll()
	p.retire()
	cancel()
	sender.Wait()
	for _, b := range p.sent { // no other goroutine uses p.sent any more
		b.settle(outcome{err: cmp.Or(context.Cause(p.client.ctx), err), unknown: true})
	}
}

// open connects. The connection is closed when ctx ends.
func (p *pipeline) open(ctx context.Context) (err error) {
	if p.conn, err = p.client.connect(ctx); err != nil {
		return err
	}
	context.AfterFunc(ctx, p.conn.close)
	if _, err := p.conn.query("SET walle_client.tables_as_streams = on"); err != nil {
		return err
	}
	if p.layout, err = p.stream.layout(p.conn); err != nil {
		return err
	}
	// Setting the stream's id keeps batches from reaching another stream that takes over the name. Warnings are
	// enabled because they report trimmed versions.
	_, err = p.conn.query(fmt.Sprintf("SELECT set_config('shared_stream_id', '%d', false), "+
		"set_config('append_timeout', '%s', false), set_config('client_min_messages', 'warning', false)",
		p.layout.identity.id, publishTimeout))
	p.prepared = make(map[shape]string)
	p.conn.watch(publishProbeAfter, publishPatience)
	p.conn.expect(false)
	return err
}

// forget makes later calls open another pipeline.
func (p *pipeline) forget() {
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	if p.client.pipelines[p.stream] == p {
		delete(p.client.pipelines, p.stream)
	}
}

func (p *pipeline) retire() {
	p.forget()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range p.unsent {
		b.settle(outcome{err: errRetired})
	}
	p.unsent, p.retired = nil, true
	if len(p.sent) == 0 {
		p.conn.close()
	}
}

func (b *batch) settle(o outcome) {
	b.outcome = o
	close(b.done)
}

// submit sends a batch, and waits for its outcome or the end of ctx.
func (p *pipeline) submit(ctx context.Context, b *batch) outcome {
	p.mu.Lock()
	if p.retired {
		p.mu.Unlock()
		return outcome{err: errRetired}
	}
	p.unsent = append(p.unsent, b)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
	select {
	case <-b.done:
		return b.outcome
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.unsent, b); i >= 0 {
		p.unsent = slices.Delete(p.unsent, i, i+1)
		return outcome{err: context.Cause(ctx)}
	}
	select {
	case <-b.done:
		return b.outcome
	default:
		return outcome{err: context.Cause(ctx), unknown: true}
	}
}

func (p *pipeline) sendAll(ctx context.Context) {
	idle := time.NewTimer(publishIdle)
	defer idle.Stop()
	for {
		select {
		case <-p.wake:
		case <-idle.C:
			p.retire()
		case <-ctx.Done():
			return
		}
		for _, b := range p.takeUnsent() {
			p.send(b)
		}
		// After a failed write the receiver fails too, but it first gets the answers that have arrived.
		if p.conn.wire.Flush() != nil {
			p.retire()
			return
		}
		idle.Reset(publishIdle)
	}
}

func (p *pipeline) takeUnsent() (batches []*batch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	batches, p.unsent = p.unsent, nil
	p.sent = append(p.sent, batches...)
	p.conn.expect(len(p.sent) > 0)
	return batches
}

// send buffers a batch as one implicit transaction.
func (p *pipeline) send(b *batch) {
	for _, row := range b.rows {
		name, ok := p.prepared[row.shape]
		if !ok {
			name = fmt.Sprint("publish", len(p.prepared))
			p.prepared[row.shape] = name
			p.conn.wire.SendParse(&pgproto3.Parse{Name: name, Query: p.layout.insert(row.shape)})
		}
		bind := pgproto3.Bind{PreparedStatement: name, Parameters: row.params, ResultFormatCodes: binaryFormat}
		if row.binary {
			bind.ParameterFormatCodes = binaryFormat
		}
		p.conn.wire.SendBind(&bind)
		p.conn.wire.SendExecute(&pgproto3.Execute{})
	}
	p.conn.wire.SendSync(&pgproto3.Sync{})
}

func (p *pipeline) receiveAll() error {
	var o outcome
	for {
		msg, err := p.conn.wire.Receive()
		if err != nil {
			return p.conn.fail(err)
		}
		switch msg := msg.(type) {
		case *pgproto3.DataRow:
			o.receipt.Entry, o.receipt.Term = bigint(msg.Values[0]), bigint(msg.Values[1])
			if len(msg.Values) > 2 {
				o.receipt.Version = bigint(msg.Values[2])
			}
		case *pgproto3.NoticeResponse:
			if msg.Severity != "DEBUG" { // a node sends DEBUG notices to check that its client is still connected
				p.client.log().Warn("walle: "+msg.Message, "stream", string(p.stream), "detail", msg.Detail, "hint", msg.Hint)
			}
		case *pgproto3.ErrorResponse:
			refusal := newServerError(msg)
			if refusal.SeverityUnlocalized == "FATAL" {
				return p.conn.fail(refusal)
			}
			o = p.refused(refusal)
			if isUncompared(msg.DataTypeName) {
				o = outcome{uncompared: true}
			}
		case *pgproto3.ReadyForQuery:
			p.answered(o)
			o = outcome{}
		}
	}
}

// refused returns what an error says about its batch, according to docs/sql/shared.md.
func (p *pipeline) refused(e serverError) outcome {
	switch {
	case e.isNodeFailure() || e.Code == "XX000":
		p.client.avoid(p.conn.host)
		p.retire()
		if hasCode(e, "57P03", "57014", "40001") {
			return outcome{err: temporaryError{e}}
		}
		return outcome{err: e, unknown: true}
	case e.Code == "26000": // the batch that should have prepared the statement failed before it did so
		p.retire()
		return outcome{err: temporaryError{e}}
	case isAboutStatement(e):
		p.retire()
	}
	return outcome{err: e}
}

// isAboutStatement reports whether the cluster has refused a statement, and not the values. A number may be out of
// range only for the statement, which keeps the types of its parameters when a column is widened.
func isAboutStatement(err error) bool {
	return strings.HasPrefix(sqlState(err), "42") || hasCode(err, "0A000", codeOutOfRange)
}

// answered settles the oldest batch.
func (p *pipeline) answered(o outcome) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.sent) > 0 {
		p.sent[0].settle(o)
		p.sent[0], p.sent = nil, p.sent[1:]
	}
	p.conn.expect(len(p.sent) > 0)
	if p.retired && len(p.sent) == 0 {
		p.conn.close()
	}
}
