package keys

import (
	"encoding/binary"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// A bracket must be on the right side of every entry of its key, and near, however the key's entries are spread.
func TestSeek(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1, t.TempDir())
		f.open(t.TempDir(), 256)
		const count = 3000
		entries := make(map[string][]replication.EntryID) // of each version
		var payloads [][]byte
		for id := replication.EntryID(1); id <= count; id++ {
			key := "often"
			if id%20 == 0 {
				key = "seldom"
			} else if id > 2500 && id < 2900 {
				key = "late"
			}
			entries[key] = append(entries[key], id)
			b := row.NewBuilder(nil)
			b.Add([]byte(key))
			b.Add(binary.BigEndian.AppendUint64(nil, uint64(len(entries[key]))))
			payloads = append(payloads, b.Bytes())
		}
		f.appendRows(payloads)
		entries["never"] = nil
		for _, within := range []engine.Bounds{{First: 1, Commit: count}, {First: 700, Commit: 2700}} {
			for key, ids := range entries {
				for version := -1; version <= len(ids)+100; version += 97 {
					h := History{Stream: testStream, Config: f.config, Key: []byte(key), VersionColumn: 1}
					at, err := f.index.Seek(t.Context(), h, int64(version), within)
					f.must(err)
					between := 0
					for i, id := range ids {
						switch later := i+1 > version; {
						case id < within.First || id > within.Commit:
						case id <= at.After && later, id > at.Through && !later:
							t.Fatalf("version %d of %s: %+v, but entry %d has version %d", version, key, at, id, i+1)
						case id > at.After && id <= at.Through:
							between++
						}
					}
					if between > Near {
						t.Errorf("version %d of %s: %+v has %d entries of the key", version, key, at, between)
					}
				}
			}
		}
	})
}
