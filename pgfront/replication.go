package pgfront

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// subscriber is a client that has connected with replication=database. Besides SQL, the client may send replication
// commands, each alone in a Query. These commands have a grammar of their own, and no rows in the table of statements.
// During streaming, package slots uses the subscriber as its connection.
type subscriber struct {
	conv   *conversation
	broken error // why the session cannot go on; only Receive sets it
}

// admitSubscriber refuses, at login, a subscriber that this node cannot serve. On 57P03 at login, libpq tries its
// next host. After a later error it would reconnect to this node.
func (s *Server) admitSubscriber() error {
	if s.node.IsDrained() {
		return failure.ErrDrained(s.cfg.Node)
	}
	if _, err := s.node.RefreshWithin(context.Background(), session.LookupTimeout); err != nil {
		return failure.ErrNoOverview
	}
	return nil
}

// run runs the text of a Query, if it is a replication command.
func (c *subscriber) run(text string) (is bool, err error) {
	s := c.conv
	cmd, err := logical.Parse(text)
	switch {
	case cmd == nil:
		return err != nil, err
	case s.Tx().Failed():
		return true, failure.ErrInFailed
	}
	ctx := s.Life().Begin(text, 0, time.Now()) // statement_timeout does not apply
	defer s.End()
	if err = s.Out().AwaitAppends(ctx); err == nil {
		err = c.runCommand(ctx, cmd)
	}
	if err = failure.Ended(ctx, err); err == nil {
		s.Out().SendTag(cmd.Tag())
	}
	return true, err
}

func (c *subscriber) runCommand(ctx context.Context, cmd logical.Command) error {
	s := c.conv
	if start, ok := cmd.(logical.Start); ok {
		s.Conn().CapUnsent(s.cfg.UnsentCap())
		return s.Audit().Slot(start.Tag(), start.Slot, c.startReplication(ctx, start))
	}
	s.watch.start()
	defer s.watch.stop()
	switch cmd := cmd.(type) {
	case logical.CreateSlot:
		return s.Audit().Slot(cmd.Tag(), cmd.Slot, c.createSlot(ctx, cmd))
	case logical.AlterSlot:
		return s.Slots().Check(ctx, cmd.Slot)
	case logical.DropSlot:
		defer s.Life().Await()()
		return s.Audit().Slot(cmd.Tag(), cmd.Slot, failure.Ended(ctx, s.Slots().Drop(ctx, cmd)))
	}
	// This is IDENTIFY_SYSTEM. Programs start streaming at the position that it returns, and 0/0 lets the slot
	// choose.
	return c.sendOneRow(ctx, identifyFields, datum.String(fmt.Sprint(s.Cluster().Catalog.Number())), datum.Int(1),
		datum.String(logical.LSN(0).String()), datum.String(s.Database()))
}

var (
	identifyFields = []query.Field{statement.Field("systemid", datum.TextOID), statement.Field("timeline", datum.Int4OID),
		statement.Field("xlogpos", datum.TextOID), statement.Field("dbname", datum.TextOID)}
	createSlotFields = []query.Field{statement.Field("slot_name", datum.TextOID), statement.Field("consistent_point", datum.TextOID),
		statement.Field("snapshot_name", datum.TextOID), statement.Field("output_plugin", datum.TextOID)}
)

func (c *subscriber) sendOneRow(ctx context.Context, fields []query.Field, row ...query.Value) error {
	out := c.conv.Out()
	if err := out.SendRowDescription(fields, nil); err != nil {
		return err
	}
	return out.SendRow(ctx, fields, nil, row)
}

// createSlot runs CREATE_REPLICATION_SLOT. A new slot is before all entries, so its snapshot is empty: a subscriber
// copies no rows, and gets all of them from the stream.
func (c *subscriber) createSlot(ctx context.Context, cmd logical.CreateSlot) error {
	s := c.conv
	if cmd.UseSnapshot && !s.Tx().Block() {
		return pgerror.Newf(pgerrcode.NoActiveSQLTransaction,
			"CREATE_REPLICATION_SLOT … (SNAPSHOT 'use') must be called inside a transaction")
	}
	if err := s.Slots().Create(ctx, cmd); err != nil {
		return failure.Ended(ctx, err)
	}
	s.Tx().Reads().SeesNothing = s.Tx().Reads().SeesNothing || cmd.UseSnapshot
	at := logical.Origin
	if logical.IsSyncSlot(cmd.Slot) {
		at = logical.SyncOrigin
	}
	return c.sendOneRow(ctx, createSlotFields,
		datum.String(cmd.Slot), datum.String(at.String()), datum.Null, datum.String(cmd.Plugin))
}

// startReplication runs START_REPLICATION.
func (c *subscriber) startReplication(ctx context.Context, cmd logical.Start) error {
	s := c.conv
	// The value was checked when it was set.
	timeout, _ := settings.ParseDuration(s.Settings().Get("wal_sender_timeout"))
	s.Out().Box().SetWriteTimeout(timeout)
	defer s.Out().Box().SetWriteTimeout(0)
	defer s.Life().Await()()
	err := failure.Ended(ctx, s.Slots().Stream(ctx, cmd, c, timeout))
	s.BreakWith(c.broken)
	if err == nil {
		s.Out().Send(&pgproto3.CopyDone{})
		s.Out().SendTag("COPY 0")
	}
	return err
}

func (c *subscriber) Begin() error {
	s := c.conv
	buf, mark := s.Out().Begin('W') // CopyBothResponse
	s.Out().End(append(buf, 0, 0, 0), mark)
	s.Out().Flush()
	return s.Out().Box().Err()
}

func (c *subscriber) Send(messages []byte) error { return c.conv.Out().Box().Send(messages) }

func (c *subscriber) Receive(ctx context.Context) ([]byte, error) {
	kind, body, err := c.message(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		c.broken = c.conv.ReadError(err)
	case kind == 'd':
		c.conv.Conn().NoteAnswer()
		return body, nil
	case kind == 'c':
		return nil, logical.ErrCopyDone
	case kind == 'X':
		c.broken = io.EOF
	default:
		c.broken = pgerror.Protocol("unexpected message type %q during replication", kind)
	}
	if told, ok := errors.AsType[*pgerror.Error](c.broken); ok {
		return nil, told
	}
	return nil, failure.ErrClientGone
}

// message reads the next message. It gives up when ctx ends.
func (c *subscriber) message(ctx context.Context) (kind byte, body []byte, err error) {
	defer c.conv.interruptReads(ctx)()
	return c.conv.Reader().Message()
}
