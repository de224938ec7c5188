package footprint

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
)

func TestFootprint_Slow(t *testing.T) {
	longtest.Slow(t)
	longtest.Only(t)
	program, err := rig.Program(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []struct {
		name   string
		work   func(*trial)
		shapes []shape
	}{
		{"appends", appendRowsEverywhere, []shape{largeRows, manyKeys, manyTables}},
		{"claims", appendWithClaims, []shape{largeRows, manyKeys, manyTables}},
		{"keys", appendKeysTwice, []shape{largeRows, manyKeys, longKeys, manyTables}},
		{"unique_keys", appendToAllKeys, []shape{{name: "full_append", tables: 1, rows: appendRows, keyBytes: 8}}},
		{"indexes", buildIndexes, []shape{largeRows, manyKeys, longKeys, manyTables, longSkip}},
		{"copy", copyInAndOut, []shape{largeRows, manyKeys, longKeys, manyTables, fullTables}},
		{"tails", followTails, []shape{largeRows, manyKeys, manyTables, longSkip}},
		{"workers", workOffJobs, []shape{largeRows, manyKeys, longKeys, manyTables}},
		{"restarted_workers", workBehindHistory, []shape{{name: "long_skip", alone: true, tables: 1, skipped: 32 * appendRows}}},
		{"slots", followSlots, []shape{largeRows, manyKeys, manyTables}},
		{"sessions", leaveSessionsIdle, []shape{{name: "large_rows", tables: 1, rows: 18, keyBytes: 8, dataBytes: 4 << 20}}},
		{"ports", forgetConnections, []shape{{name: "idle_connections", tables: 1, rows: 100, keyBytes: 8}}},
	} {
		t.Run(kind.name, func(t *testing.T) {
			for _, s := range kind.shapes {
				t.Run(s.name, func(t *testing.T) {
					tr := newTrial(t, program, s)
					kind.work(tr)
					tr.check()
				})
			}
		})
	}
}
