package builtins

import (
	"github.com/cockroachdb/apd/v3"

	"github.com/walle-log/walle/query/datum"
)

// currentLSN implements pg_current_wal_lsn(). WALLE has no single log for the whole server, so the result is only
// meant to be compared with the positions of replication slots. It is 0/0 if there are no slots. A statement computes
// it once, since that involves asking other nodes about each slot.
func currentLSN(c *Call) (Value, error) {
	s, err := slotsOf(c)
	if err != nil {
		return datum.Int(0), nil
	}
	if c.lsn == nil {
		at, err := s.CurrentLSN(c.Ctx)
		if err != nil {
			return datum.Null, err
		}
		c.lsn = &at
	}
	return datum.Int(int64(c.lsn.Shown)), nil
}

// position returns the number that a pg_lsn stands for. pg_current_wal_lsn() shows only an approximate position. If lsn is
// this statement's own result of that function, it cannot be outdated, so position returns the exact end position instead.
// That gives a slot that has caught up a lag of 0, and lets a slot be read up to the present.
func (s *Statement) position(lsn Value) uint64 {
	if s.lsn != nil && s.lsn.Shown == uint64(lsn.Int()) {
		return s.lsn.End
	}
	return uint64(lsn.Int())
}

// lsnDifference is a - b in bytes.
func lsnDifference(c *Call, a, b Value) (Value, error) {
	var x, y, d apd.BigInt
	d.Sub(x.SetUint64(c.position(a)), y.SetUint64(c.position(b)))
	return datum.Numeric(apd.NewWithBigInt(&d, 0)), nil
}

func walFunctions() map[string]any {
	current := Fn0(currentLSN)
	return map[string]any{
		"pg_current_wal_lsn": current, "pg_current_wal_insert_lsn": current, "pg_current_wal_flush_lsn": current,
		"pg_wal_lsn_diff": Fn2(lsnDifference), "pg_lsn_mi": Fn2(lsnDifference),
	}
}
