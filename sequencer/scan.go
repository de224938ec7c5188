package sequencer

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Scan visits the entries of a stream from after+1 to last. It chooses last so that the scan includes all appends that
// were acknowledged before the call. It passes over entries that are abandoned, or trimmed before it gets to them.
func (s *Service) Scan(
	ctx context.Context, d state.Desc, after replication.EntryID, visit func(*replication.Entry) error,
) (last replication.EntryID, err error) {
	if last, err = s.cfg.Engine.ReadPoint(ctx, d.ID, d.Config); err != nil || last <= after {
		return last, err
	}
	for _, run := range d.Lost().Runs(after+1, last) {
		for run.First <= run.Last {
			err := s.scanRun(ctx, d, run, visit)
			if err == nil {
				break
			}
			trimmed := asError(err)
			if trimmed.Kind != engine.KindTrimmed || trimmed.First <= run.First {
				return 0, err
			}
			target := engine.Target{Stream: d.ID, Config: d.Config}
			// An unconfirmed trim may be undone.
			if err := s.cfg.Engine.Ends.ConfirmTrim(ctx, target, trimmed.First); err != nil {
				return 0, err
			}
			run.First = trimmed.First
		}
	}
	return last, nil
}

func (s *Service) scanRun(ctx context.Context, d state.Desc, run state.Run, visit func(*replication.Entry) error) error {
	scan, err := s.cfg.Engine.Read(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: run.First, To: run.Last})
	if err != nil {
		return err
	}
	defer scan.Close()
	for scan.Next(ctx) {
		if err := visit(scan.Entry()); err != nil {
			return err
		}
	}
	return scan.Err()
}
