package slots

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/pgerror"
)

// Client is a connection that can be put into copy mode.
type Client interface {
	logical.Client
	// Begin tells the client that streaming is about to start.
	Begin() error
}

// sending is a START_REPLICATION that is running.
type sending struct {
	slot   string
	sender *logical.Sender
	tail   logical.LSN // the end of the stream when streaming began
}

// Stream runs START_REPLICATION. It returns nil when the client has sent CopyDone. The timeout has the same meaning as
// logical.Sender.Timeout.
func (m *Manager) Stream(ctx context.Context, cmd logical.Start, client Client, timeout time.Duration) error {
	atConnect := m.atConnect
	m.atConnect = nil
	c, err := m.openOrReplace(ctx, cmd.Slot)
	if err != nil {
		return err
	}
	defer c.close(ctx)
	plugin, err := logical.NewPlugin(c.plugin, cmd.Options, m.Session.Codec())
	if err != nil {
		return err
	}
	asked, interrupted := cmd.Asked(plugin), atConnect != nil && c.isInterrupted(atConnect)
	if err := c.seek(ctx, plugin.Publication(), asked); err != nil {
		return c.finishSync(ctx, err)
	}
	if interrupted { // checked only after seek has bound the slot, so that no entry is trimmed before the next attempt
		return logical.ErrInterrupted()
	}
	if err := c.interruptSyncs(ctx, asked); err != nil {
		return err
	}
	c.warnOfNoPosition(asked)
	if err := c.checkSync(ctx, asked); err != nil {
		return err
	}
	if err := c.markUsed(ctx); err != nil {
		return err
	}
	source, err := c.read(ctx, 0)
	if err != nil {
		return err
	}
	defer source.scan.Close()
	sender := &logical.Sender{Source: source, Client: client, Plugin: plugin, Timeout: timeout}
	if logical.IsSyncSlot(cmd.Slot) && c.plugin == logical.PgOutput && c.after < c.commit {
		sender.SyncFrom = asked
	}
	m.setSending(&sending{slot: cmd.Slot, sender: sender, tail: logical.EndOf(c.commit)})
	defer m.setSending(nil)
	if err := client.Begin(); err != nil {
		return err
	}
	return c.finishSync(ctx, sender.Run(ctx, c.after))
}

// openOrReplace opens a slot. If the slot is missing and is a sync slot, through which a subscriber fills a new table,
// openOrReplace creates it again.
//
// PostgreSQL drops a sync slot before it commits that the table is filled. If it crashes in between, or the answer to the
// drop is lost, it keeps asking for the missing slot. Recreating the slot is safe. The subscriber has kept its position,
// and the stream is still the same, because a sync worker connects only while the subscription's main slot is streaming.
// The sync worker that found no slot counts as interrupted (see interrupt.go), and its successor uses the new slot.
func (m *Manager) openOrReplace(ctx context.Context, name string) (*cursor, error) {
	c, err := m.open(ctx, name)
	if !logical.IsSyncSlot(name) || !pgerror.HasCode(err, pgerrcode.UndefinedObject) {
		return c, err
	}
	if err := m.Create(ctx, logical.CreateSlot{Slot: name, Plugin: logical.PgOutput}); err != nil {
		return nil, err
	}
	return m.open(ctx, name)
}

func (m *Manager) setSending(s *sending) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sending = s
}

// Activity returns what other sessions see of this session's slots. Any goroutine may call it.
func (m *Manager) Activity() (sender *activity.Sender, temporary []activity.TemporarySlot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.sending; s != nil {
		status := s.sender.Status()
		sender = &activity.Sender{Slot: s.slot, CatchingUp: status.Sent < s.tail, Status: status}
	}
	for _, t := range m.temporary {
		temporary = append(temporary, activity.TemporarySlot{
			Name: t.Name, Plugin: t.plugin, Stream: t.History.Stream, Confirmed: t.Confirmed,
		})
	}
	return sender, temporary
}
