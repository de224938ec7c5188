package state

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/catalog/rights"
)

// BenchmarkGrantAll is GRANT … ON ALL TABLES with 100,000 streams: what the node of the statement computes, and what
// each node does about the entry.
func BenchmarkGrantAll(b *testing.B) {
	l := newLog(b)
	for i := range 100_000 {
		l.add(created(fmt.Sprintf("s%09d", i)))
	}
	s := l.fold.Snapshot()
	for b.Loop() {
		e, err := s.rights.NewEdit(rights.Bootstrap, rightsStreams{s})
		if err == nil {
			err = e.Grant(rights.Grant{Kind: rights.Streams, AllStreams: true, To: []string{"public"}})
		}
		if err != nil {
			b.Fatal(err)
		}
		change, _ := e.Change()
		entry := EncodeChange(VersionNewest, 0, &RightsChanged{From: s.rights.Version, Change: change})
		b.ReportMetric(float64(len(entry)), "B/entry")
		l.add(&RightsChanged{From: l.fold.now.rights.Version, Change: change})
	}
}
