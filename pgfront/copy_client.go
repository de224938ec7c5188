package pgfront

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/statement/copying"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgerror"
)

// transfer runs a COPY, up to its command tag.
func (s *conversation) transfer(ctx context.Context, plan *copying.Plan) error {
	rows, err := plan.Transfer(ctx, &copyClient{conv: s})
	if err == nil {
		s.Out().SendTag(session.CountedTag("COPY", rows))
	}
	return err
}

// copyClient reads and writes the messages of one COPY. It implements copying.Client.
type copyClient struct {
	conv *conversation
	mark int // where the CopyData of the last NewData begins in the output
}

// sendLayout sends CopyInResponse or CopyOutResponse.
func (c *copyClient) sendLayout(kind byte, rows copying.Layout) {
	buf, mark := c.conv.Out().Begin(kind)
	buf = append(buf, rows.Format.Code())
	buf = binary.BigEndian.AppendUint16(buf, uint16(rows.Columns))
	for range rows.Columns {
		buf = append(buf, 0, rows.Format.Code())
	}
	c.conv.Out().End(buf, mark)
}

func (c *copyClient) BeginOut(rows copying.Layout) { c.sendLayout('H', rows) }

func (c *copyClient) NewData() (buf []byte) {
	buf, c.mark = c.conv.Out().Begin('d')
	return buf
}

func (c *copyClient) SendData(buf []byte) { c.conv.Out().End(buf, c.mark) }

func (c *copyClient) Spill() error { return c.conv.SpillRows() }

func (c *copyClient) EndOut() { c.conv.Out().Raw(copyDone) }

var copyDone = []byte{'c', 0, 0, 0, 4}

// Receive reads messages up to CopyDone.
func (c *copyClient) Receive(ctx context.Context, rows copying.Layout, to copying.Receiver) error {
	s := c.conv
	c.sendLayout('G', rows)
	s.Out().Flush()
	defer s.interruptReads(ctx)()
	for {
		refills := !s.Reader().Ready()
		if err := to.BeforeRead(ctx, refills); err != nil {
			return err
		}
		if refills && !s.Conn().HasInput() {
			s.Life().Turns().Pause()
		}
		kind, body, err := c.message(ctx)
		if err != nil {
			return err
		}
		switch kind {
		case 'd':
			if refills {
				turn.Step(ctx)
			}
			if err := to.Data(ctx, body); err != nil {
				return err
			}
		case 'c':
			return to.Done(ctx)
		case 'f':
			return to.Aborted(c.failure(body))
		case 'H', 'S':
		default:
			s.BreakWith(pgerror.Protocol("unexpected message type 0x%02X during COPY from stdin", kind))
			return s.Broken()
		}
	}
}

// message reads the next message. An error of the connection also ends the session.
func (c *copyClient) message(ctx context.Context) (kind byte, body []byte, err error) {
	s := c.conv
	kind, body, err = s.Reader().Message()
	if long, ok := errors.AsType[*wire.LongError](err); ok {
		body, err = s.ReceiveLong(ctx, kind, long.Length)
	}
	if err == nil {
		return kind, body, nil
	}
	if refused, ok := errors.AsType[*session.Refusal](err); ok {
		return 0, nil, refused.Reason
	}
	if ctx.Err() != nil {
		return 0, nil, ctx.Err()
	}
	s.BreakWith(s.ReadError(err))
	return 0, nil, failure.ErrClientGone
}

// failure returns the error for the body of a CopyFail.
func (c *copyClient) failure(body []byte) error {
	body, err := c.conv.Encoding().Decode('f', body)
	if err != nil {
		return err
	}
	m := wire.NewBody(body)
	return &pgerror.Error{Code: pgerrcode.QueryCanceled, Message: fmt.Sprintf("COPY from stdin failed: %s", m.CString())}
}
