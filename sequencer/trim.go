package sequencer

import (
	"context"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// confirmTrim returns nil once the trim of the entries below first is durable on a majority. Only then may their keys
// be used again (S17). It is not enough that the sequencer has heard of the trim:
//
//  1. A trim reaches only C, and fails. The sequencer on A hears of it.
//  2. A client repeats an INSERT whose entry is trimmed on C. The sequencer appends the row again.
//  3. C is lost. A and B have both rows, with the same key.
func (q *sequencer) confirmTrim(ctx context.Context, first replication.EntryID) error {
	return q.service.cfg.Engine.Ends.ConfirmTrim(ctx, engine.Target{Stream: q.stream, Config: q.desc.Config}, first)
}

// unlessTrimmed filters the error of a descending scan. If the scan has only run into the trimmed part of the stream,
// unlessTrimmed returns nil once that trim is confirmed. It returns any other error unchanged.
func (q *sequencer) unlessTrimmed(ctx context.Context, err error) error {
	if engine.KindOf(err) != engine.KindTrimmed {
		return err
	}
	return q.confirmTrim(ctx, asError(err).First)
}
