package pgcatalog

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/query/datum"
)

// statisticsReset is a call of pg_stat_reset.
type statisticsReset struct {
	at time.Time
	// tails holds each stream's last entry_id at the time of the reset, by stream_id. The number of inserted rows is
	// derived from it, since there is no counter for them.
	tails map[int64]int64

	tempFiles, tempBytes int64
}

// ResetStatistics is pg_stat_reset, for this node.
func (cat Catalog) ResetStatistics() error {
	s, ok := cat.Session.(SessionStreams)
	if !ok {
		return nil
	}
	if err := s.MustBeSuperuser("pg_stat_reset"); err != nil {
		return err
	}
	reset := &statisticsReset{at: cat.Session.ClockTime(), tails: make(map[int64]int64)}
	for _, stream := range cat.rowsOf("streams") {
		reset.tails[stream["stream_id"].Int()] = stream["tail_entry_id"].Int()
	}
	reset.tempFiles, reset.tempBytes = s.TempTotals()
	s.ScanCounts().reset.Store(reset)
	for _, count := range s.ScanCounts().byOID.Range {
		count.(*atomic.Int64).Store(0)
	}
	return nil
}

// lastReset returns the last call of pg_stat_reset, or nil if there was none.
func (cat Catalog) lastReset() *statisticsReset {
	if s, ok := cat.Session.(SessionStreams); ok {
		return s.ScanCounts().reset.Load()
	}
	return nil
}

// setSinceReset fills in stats_reset and the temporary files in a row of pg_stat_database.
func (cat Catalog) setSinceReset(rec record) {
	s, ok := cat.Session.(SessionStreams)
	if !ok {
		return
	}
	reset := cmp.Or(cat.lastReset(), &statisticsReset{at: cat.Session.ServerStart()})
	files, bytes := s.TempTotals()
	rec["temp_files"], rec["temp_bytes"] = datum.Int(files-reset.tempFiles), datum.Int(bytes-reset.tempBytes)
	rec["stats_reset"] = datum.Time(reset.at)
}

// inserted is n_tup_ins for a row of walle.streams.
func (cat Catalog) inserted(stream record) Value {
	tail, reset := stream["tail_entry_id"], cat.lastReset()
	if reset == nil || tail.IsNull() {
		return tail
	}
	return datum.Int(max(0, tail.Int()-reset.tails[stream["stream_id"].Int()]))
}
