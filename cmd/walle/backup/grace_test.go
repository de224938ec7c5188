package backup

import (
	"testing"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Every kind of recovery must begin a grace period, and nothing else.
func TestRecoveredBetween(t *testing.T) {
	kept := stream{StreamDump: state.StreamDump{ID: 1}, Recoveries: []replication.EntryID{2}}
	recovered, unavailable := kept, kept
	recovered.Recoveries, unavailable.Incomplete = []replication.EntryID{2, 5}, true
	for name, test := range map[string]struct {
		streams []stream
		skipped replication.StreamID
		want    bool
	}{
		"a stream":                     {[]stream{recovered}, 0, true},
		"the catalog, without streams": {nil, state.RecoveryGap, true},
		"before the streams gather":    {[]stream{unavailable}, state.RecoveryGap, true},
		"an earlier recovery":          {[]stream{kept}, 0, false},
		"a drop":                       {nil, 0, false},
		"a busy catalog":               {[]stream{kept}, state.RecoveryGap, false},
	} {
		now := &record{ClusterDump: state.ClusterDump{Settled: test.skipped}, Streams: test.streams}
		if got := isRecoveredBetween(&record{Streams: []stream{kept}}, now); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// A grace period must keep what is dropped after the run that began it, and end by its date or for good by its token.
func TestGracePeriod(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 3)
	want, saved := n.query("SELECT string_agg(data, '') FROM s"), now()
	n.backup(dir)
	recovered := func(until time.Time) {
		must(t, (&grace{Token: saved, Until: until}).save(t.Context(), place.Directory(dir)))
	}
	recovered(time.Now().Add(time.Hour))
	n.exec("DROP STREAM s")
	wantSays(t, n.backup(dir, "--prune", "--keep=0"), "--accept-rollback "+saved, "pruned 0 earlier backups")
	wantSays(t, n.backup(dir, "--prune", "--keep=0", "--accept-rollback", now()), "pruned 0 earlier backups")
	n.restore(dir, "--stream", "s")
	n.want("SELECT string_agg(data, '') FROM s", want)

	n.backup(dir, "--accept-rollback", saved)
	wantSays(t, n.backup(dir, "--prune", "--keep=0"), "pruned 4 earlier backups")
	recovered(time.Now())
	wantSays(t, n.backup(dir, "--prune", "--keep=0"), "pruned 1 earlier backup")
	must(t, place.Directory(dir).Put(t.Context(), graceName, []byte("damaged")))
	wantSays(t, n.backup(dir, "--prune", "--keep=0"), "precedes a recovery", "pruned 0 earlier backups")
	wantIntact(t, dir)
}
