package builtins

import (
	"context"
	"time"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgcatalog"
)

// Statement is the part of a statement's execution that functions can use. One goroutine at a time uses it.
type Statement struct {
	Ctx       context.Context // nil while a constant is computed, before there is an execution
	Catalog   pgcatalog.Catalog
	Codec     *datum.Codec
	Now       time.Time // transaction's time
	Memory    *memory.Limit
	Ledger    memory.Ledger
	Workspace memory.Workspace
	WorkMem   int64
	Ticks     int
	zone      Memo
	clock     datum.ZoneClock
	lsn       *pgcatalog.CurrentLSN // once pg_current_wal_lsn() was called
}

// zoneOf finds the zone that AT TIME ZONE names. It caches the result, because a statement usually names one zone for
// all rows, and loading a zone takes longer than using it.
func (s *Statement) zoneOf(name string) (*time.Location, error) {
	return memoized(&s.zone, name, "", func(name, _ string) (*time.Location, error) { return datum.LoadZone(name) })
}

// Tick must be called in every loop that may run long. It checks the context at intervals, often enough that a few slow
// rows do not delay a cancellation. It may also pause the statement to let others use the processor: see package turn.
func (s *Statement) Tick() error {
	s.Ticks++
	if s.Ticks&15 != 0 {
		return nil
	}
	return s.look()
}

func (s *Statement) look() error {
	if s.Ticks&127 == 0 {
		turn.Step(s.Ctx)
	}
	return s.Ctx.Err()
}

// Interrupted returns an error if the statement must stop. It returns nil without a context, as while literals are
// parsed.
func (s *Statement) Interrupted() error {
	if s.Ctx == nil {
		return nil
	}
	turn.Step(s.Ctx)
	if err := s.Ctx.Err(); err != nil {
		return err
	}
	return s.Ledger.Check(s.Memory)
}

// Room decides whether the statement may build a large value.
func (s *Statement) Room() memory.Room { return memory.Room{Node: s.Memory, Account: s.Ledger.Account} }

// NewBudget returns a budget that counts what an operator keeps, up to work_mem. The parameter what names the operator
// in error messages.
func (s *Statement) NewBudget(what string) memory.Budget {
	return memory.Budget{Node: s.Memory, Ledger: &s.Ledger, WorkMem: s.WorkMem, What: what}
}

// NewGrowingBudget returns a budget for data that cannot spill, and so may exceed work_mem.
func (s *Statement) NewGrowingBudget(what string) memory.Budget {
	return memory.Budget{Node: s.Memory, Ledger: &s.Ledger, WorkMem: s.WorkMem, What: what, Grows: true}
}
