package catalog

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// ProgressOf returns a consumer's position, including every acknowledgement that was answered before the call. It
// relies on this node's Snapshot for restarts of the consumer and for recoveries.
func (c *Catalog) ProgressOf(ctx context.Context, d state.Desc) (state.Progress, error) {
	starting, cancel := c.bounded(ctx)
	defer cancel()
	err := c.awaitCaughtUp(starting) // before that, the snapshot may show an uncommitted ALTER CONSUMER … RESTART
	if err == nil {
		d, err = c.AwaitRecovered(ctx, d)
	}
	for err == nil {
		var last replication.EntryID
		if last, err = c.cfg.Engine.ReadPoint(ctx, d.ID, d.Config); err != nil {
			break
		}
		var p state.Progress
		if p, err = c.ProgressAt(ctx, d, last); err == nil {
			return p, nil
		}
		if engine.KindOf(err) == engine.KindTrimmed { // the reader has appended and trimmed meanwhile, so try again
			err = nil
		}
	}
	return state.Progress{}, d.Ref().Named(err)
}

// ProgressAt is like ProgressOf for a caller that knows the last entry of the consumer's log.
func (c *Catalog) ProgressAt(ctx context.Context, d state.Desc, last replication.EntryID) (state.Progress, error) {
	ack, at, err := c.readAck(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: last, To: last})
	if err != nil {
		return state.Progress{}, d.Ref().Named(err)
	}
	p, ok := c.Snapshot().Progress(d.ID, ack, at)
	if ok && p.Stream.IsRecovering() {
		_, err = c.AwaitRecovered(ctx, p.Stream)
	} else if ok && (ack.Recovered > p.Stream.Config.Recovered || ack.StartID > p.Log.Consumer.StartID) {
		_, err = c.Refresh(ctx) // the reader's node had a newer catalog than this one
	} else if ok {
		return p, nil
	}
	if p, ok = c.Snapshot().Progress(d.ID, ack, at); !ok {
		return state.Progress{}, d.Ref().ErrorOf("read", engine.KindNoStream)
	}
	return p, err
}

// KnownProgress is like ProgressOf, but asks no other node, and may be behind. ok is false if this node has no
// replica of the consumer's log.
func (c *Catalog) KnownProgress(ctx context.Context, d state.Desc) (p state.Progress, ok bool) {
	b, hosted := c.cfg.Engine.Known(d.ID)
	if !hosted {
		return state.Progress{}, false
	}
	ack, at, err := c.readAck(ctx, engine.ReadRequest{Stream: d.ID, From: b.Commit, To: b.Commit, Local: true})
	p, ok = c.Snapshot().Progress(d.ID, ack, at)
	return p, ok && err == nil
}

// readAck reads entry req.To of a consumer's log. It returns the zero Ack if the log is empty.
func (c *Catalog) readAck(ctx context.Context, req engine.ReadRequest) (state.Ack, time.Time, error) {
	if req.To == 0 {
		return state.Ack{}, time.Time{}, nil
	}
	ack, at, err := c.scanAck(ctx, req)
	if engine.KindOf(err) != engine.KindTrimmed || req.Local {
		return ack, at, err
	}
	// A replica that is behind may have trimmed all of its entries. If it was the only survivor of a recovery, the log
	// has no acknowledgement left, which is no error.
	if last, failed := c.cfg.Engine.ReadPoint(ctx, req.Stream, req.Config); failed != nil || last == req.To {
		err = failed
	}
	return state.Ack{}, time.Time{}, err
}

func (c *Catalog) scanAck(ctx context.Context, req engine.ReadRequest) (state.Ack, time.Time, error) {
	scan, err := c.cfg.Engine.Read(ctx, req)
	if err != nil {
		return state.Ack{}, time.Time{}, err
	}
	defer scan.Close()
	if !scan.Next(ctx) {
		if err = scan.Err(); err == nil {
			err = &engine.Error{Op: "read", Stream: req.Stream, Kind: engine.KindNoQuorum,
				Detail: "The consumer was recovered while its position was read."}
		}
		return state.Ack{}, time.Time{}, err
	}
	ack, err := state.DecodeAck(scan.Entry().Data)
	if err != nil {
		return state.Ack{}, time.Time{}, &engine.Error{Op: "read", Stream: req.Stream, Kind: engine.KindCorrupt, Entry: req.To, Err: err}
	}
	return ack, time.UnixMicro(scan.Entry().AppendedAt).UTC(), nil
}
