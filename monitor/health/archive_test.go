package health

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
)

// Damage and a rival must count at once, and a stream that is behind only after a while.
func TestArchiveCounts(t *testing.T) {
	now, err := time.Now(), errors.New("denied")
	got := reportArchive([]archive.Finding{
		{Stream: 7, Trouble: archive.Behind, Err: err, Since: now.Add(-time.Minute)},
		{Stream: 8, Trouble: archive.Behind, Err: err, Since: now.Add(-time.Hour)},
		{Stream: 8, Trouble: archive.Damaged, Err: err, Since: now},
		{Trouble: archive.AddOnly, Err: err, Since: now},
		{Trouble: archive.Unswept, Err: err, Since: now},
	}, now).counts(&state.Archive{Rival: "there"})
	want := map[Problem]int{ArchiveUnreachable: 0, ArchiveBehind: 1, ArchiveDamaged: 1, ArchiveUnswept: 0, ArchiveDisputed: 1,
		ArchiveForeign: 0, ArchiveUndecided: 0, ArchiveUnconfirmed: 1}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A problem of all nodes must be one finding, and only those who watch over the cluster may see addresses in it.
func TestArchiveFindings(t *testing.T) {
	r := report{Archive: archiveReport{ArchiveUnreachable: {Cause: "s3://private: denied"}}}
	s := &survey{latest: state.NewFold(nil).Snapshot(),
		nodes: []*nodeState{{Node: state.Node{Name: "n1"}, report: r}, {Node: state.Node{Name: "n2"}, report: r}}}
	for _, monitors := range []bool{false, true} {
		d := &diagnosis{survey: s, viewer: Viewer{Monitors: monitors}}
		d.archive(&state.Archive{Rival: "s3://private/signature"})
		if len(d.findings) != 2 || !strings.Contains(d.findings[0].Reason, "from n1 and n2") {
			t.Fatal(d.findings)
		}
		for _, f := range d.findings {
			if f.Status != Degraded || strings.Contains(f.Reason, "s3://private") != monitors {
				t.Errorf("monitors %v: %v", monitors, f)
			}
		}
	}
}
