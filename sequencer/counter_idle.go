package sequencer

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
)

// LastDrawn returns the current value of a table's counter. No greater number was drawn before the call, unless
// setval has moved the counter back since. req must have no rows.
//
// pg_dump asks for this value for every table, and most tables are idle. Starting a sequencer for each would cost a
// synced write, so for an idle table LastDrawn computes the answer that a new sequencer on this node would give.
func (s *Service) LastDrawn(ctx context.Context, req Request) (int64, error) {
	if !s.isIdle(ctx, req) {
		return s.Draw(ctx, req, 0)
	}
	// Each number is reserved in the catalog before it is drawn. So a fresh catalog covers all drawn numbers, even if
	// the table is not idle after all.
	fresh, err := s.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return 0, withoutCatalog(err)
	}
	if d, _ := fresh.StreamByID(req.Stream); d.Name == req.Name && hasSureCounter(d) {
		if last, ok := s.lastWithoutSequencer(d); ok {
			return last, nil
		}
	}
	return s.Draw(ctx, req, 0)
}

// isIdle reports whether a table seems to have no sequencer.
func (s *Service) isIdle(ctx context.Context, req Request) bool {
	d, ok := s.cfg.Catalog.Snapshot().StreamByID(req.Stream)
	return ok && s.existingSequencer(d.ID) == nil && s.cfg.Engine.Status.IsVacant(ctx, d.ID, d.Config)
}

// hasSureCounter reports whether the catalog's record of the counter covers all numbers in the table. After a restore
// or a recovery that is not certain, and a sequencer has to read the rows first.
func hasSureCounter(d state.Desc) bool {
	_, counts := d.Schema.CounterIndex()
	return counts && d.Counted.Doubted == 0 && !d.IsRecovering() && !d.Restoring
}

// lastWithoutSequencer returns the last number that this node has handed out, if the node owns the table's current
// block. Otherwise it returns the end of that block. ok is false if a sequencer has started on this node, because that
// sequencer may be handing out numbers.
func (s *Service) lastWithoutSequencer(d state.Desc) (last int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sequencers[d.ID] != nil {
		return 0, false
	}
	if p := s.positions.of(d.ID); p != nil && p.owner == d.Counted.Owner && p.block == d.Counted.Block {
		return p.last, true
	}
	return d.Counted.Last, true
}
