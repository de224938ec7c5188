package slots

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Advance is pg_replication_slot_advance. As in PostgreSQL, it stops at the end of the stream, and returns the position
// at which it has stopped.
func (m *Manager) Advance(ctx context.Context, name string, to logical.LSN) (logical.LSN, error) {
	if to.IsVague() {
		return 0, errVague(to).WithHint("Advance to the lsn of the last COMMIT that you have processed. " +
			"To skip all entries, call pg_current_wal_lsn() in the same statement.")
	}
	c, err := m.open(ctx, name)
	if err != nil {
		return 0, err
	}
	defer c.close(ctx)
	if c.slot.History.Stream == 0 {
		return 0, pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "replication slot \"%s\" has no stream yet", name).
			WithHint("To begin later than at the first entry, make the slot with CREATE CONSUMER … FROM.")
	}
	if err := c.seek(ctx, "", 0); err != nil {
		return 0, err
	}
	if to.Entry() < c.after {
		return 0, pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
			"cannot advance replication slot to %v, minimum is %v", to, logical.EndOf(c.after)).
			WithHint("To read entries again, use ALTER CONSUMER … RESTART FROM.")
	}
	last := min(to.Entry(), c.commit)
	return logical.EndOf(last), c.advance(ctx, last, true)
}

func errVague(l logical.LSN) *pgerror.Error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "position %v is not one of this replication slot", l).
		WithDetail("Each stream has positions of its own, and pg_current_wal_lsn() may return one of any stream.")
}

// maxChanges is the number of bytes after which Changes leaves the remaining entries for the next call.
const maxChanges = 16 << 20

// Changes is pg_logical_slot_get_changes and its relatives.
func (m *Manager) Changes(ctx context.Context, req pgcatalog.ChangesRequest) ([]pgcatalog.Change, error) {
	upTo := logical.LSN(req.UpTo)
	if upTo.IsVague() { // the position may be from pg_current_wal_lsn(), and so cover entries that the client has not seen
		return nil, errVague(upTo).WithHint("Give NULL for all entries, or the lsn of a COMMIT.")
	}
	c, err := m.open(ctx, req.Slot)
	if err != nil {
		return nil, err
	}
	defer c.close(ctx)
	var options []logical.Option
	for pair := range slices.Chunk(req.Options, 2) {
		options = append(options, logical.Option{Name: pair[0], Value: pair[1]})
	}
	plugin, err := logical.NewPlugin(c.plugin, options, m.Session.Codec())
	if err != nil {
		return nil, err
	}
	if plugin.Binary() && !req.Binary {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "output plugin \"%s\" produces binary output", c.plugin).
			WithHint("Use pg_logical_slot_peek_binary_changes or pg_logical_slot_get_binary_changes.")
	}
	if err := c.seek(ctx, plugin.Publication(), 0); err != nil {
		return nil, err
	}
	last := c.commit
	if upTo.Entry() < last {
		if last, err = c.WholeGroups(ctx, upTo.Entry()); err != nil {
			return nil, err
		}
	}
	if last = c.stream.Lost().Reach(c.after+1, last); last <= c.after {
		return nil, nil
	}
	changes, last, err := c.collect(ctx, plugin, last, req.Limit)
	if err == nil && req.Confirm {
		err = c.Confirm(ctx, last)
	}
	return changes, err
}

// collect returns the messages of whole transactions, up to the entry given as last. It stops early when it reaches the
// given limit of messages, or maxChanges bytes. It also returns the last entry that the messages cover.
func (c *cursor) collect(
	ctx context.Context, plugin logical.Plugin, last replication.EntryID, limit int,
) (changes []pgcatalog.Change, _ replication.EntryID, err error) {
	source, err := c.read(ctx, last)
	if err != nil {
		return nil, 0, err
	}
	defer source.scan.Close()
	const overhead = 200 // the overhead of a row in memory
	size := 0
	encoder := &logical.Encoder{Plugin: plugin}
	encoder.Emit = func(at logical.LSN, message []byte) {
		changes = append(changes, pgcatalog.Change{LSN: uint64(at), XID: encoder.XID(), Data: string(message)})
		size += len(message) + overhead
	}
	for {
		page, err := source.Next(ctx)
		if err != nil {
			return nil, 0, err
		}
		for i := range page.Entries {
			if err := encoder.Add(page, i); err != nil {
				return nil, 0, err
			}
			if e := &page.Entries[i]; e.GroupEnd && (e.ID >= last || len(changes) >= limit || size >= maxChanges) {
				return changes, e.ID, nil
			}
		}
	}
}
