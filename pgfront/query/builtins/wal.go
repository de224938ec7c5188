package builtins

import (
	"github.com/cockroachdb/apd/v3"

	"github.com/walle-log/walle/pgfront/query/datum"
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
	return datum.Int(int64(*c.lsn)), nil
}

// lsnDifference is a - b in bytes.
func lsnDifference(_ *Call, a, b Value) (Value, error) {
	var x, y, d apd.BigInt
	d.Sub(x.SetUint64(uint64(a.Int())), y.SetUint64(uint64(b.Int())))
	return datum.Numeric(apd.NewWithBigInt(&d, 0)), nil
}

func walFunctions() map[string]any {
	current := Fn0(currentLSN)
	return map[string]any{
		"pg_current_wal_lsn": current, "pg_current_wal_insert_lsn": current, "pg_current_wal_flush_lsn": current,
		"pg_wal_lsn_diff": Fn2(lsnDifference), "pg_lsn_mi": Fn2(lsnDifference),
	}
}
