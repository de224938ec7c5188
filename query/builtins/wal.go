package builtins

import (
	"github.com/cockroachdb/apd/v3"

	"github.com/walle-log/walle/query/datum"
)

// currentLSN is pg_current_wal_lsn(). There is no log of the whole server, so it is a position to compare with those of
// replication slots, and 0/0 without any. A statement finds it once, since that asks other nodes about each slot.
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

// position returns the value of a pg_lsn. Within its own statement, the result of pg_current_wal_lsn() cannot be
// outdated, and stands for the exact end: so the lag of a slot that has caught up is 0, and a slot can be read up to now.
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
