package backup

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/replication"
)

// refusedRollback returns the flag with which a refused run goes on.
func (n *node) refusedRollback(dir, reason string) string {
	n.t.Helper()
	out := n.fails(Command("test"), dir, "--prune", "--keep=0")
	wantSays(n.t, out, "does not continue the last backup", reason)
	return "--accept-rollback=" + regexp.MustCompile(`--accept-rollback (\S+)`).FindStringSubmatch(out)[1]
}

// A clone must leave the original's backup as it is, also after more changes of its own than it has missed.
func TestCloneIsRefused(t *testing.T) {
	t.Parallel()
	snapshot := t.TempDir()
	n := startNodeIn(t, snapshot)
	n.exec("CREATE TABLE a (n int)", "CREATE TABLE empty (n int)", "INSERT INTO a VALUES (1)")
	n.stop()
	start := func(t *testing.T) *node {
		data := t.TempDir()
		must(t, os.CopyFS(data, os.DirFS(snapshot)))
		return startNodeIn(t, data)
	}
	roles := []string{"CREATE ROLE r1", "CREATE ROLE r2", "CREATE ROLE r3", "CREATE ROLE r4", "CREATE ROLE r5"}
	for _, test := range []struct {
		original, clone []string
		reason          string
	}{
		{[]string{"CREATE TABLE b (n int)"}, append([]string{"CREATE TABLE b (n int)"}, roles...), `never had the backup's stream "b"`},
		{[]string{"ALTER TABLE a RENAME TO c"}, roles, `never had the backup's stream "c"`},
		{[]string{"INSERT INTO empty VALUES (2)"}, roles, `"empty" lacks the backup's entry 1`},
		{[]string{"INSERT INTO a VALUES (2)"}, append([]string{"INSERT INTO a VALUES (3), (4)"}, roles...), "lacks the backup's entry 2"},
		{[]string{"DROP TABLE a"}, roles, `"a" did not exist`},
		{roles, nil, "its catalog is older"},
		{[]string{"INSERT INTO a VALUES (5)"}, append([]string{"DROP TABLE a", "CREATE TABLE a (n int)"}, roles...), "does not know of that backup"},
	} {
		t.Run(test.original[0], func(t *testing.T) {
			t.Parallel()
			original, clone, dir := start(t), start(t), t.TempDir()
			original.exec(test.original...)
			original.backup(dir)
			clone.exec(test.clone...)
			_ = clone.newRun(watched{place.Directory(dir), func(operation, name string) error {
				if operation != "get" {
					t.Errorf("the clone's run does: %s %s", operation, name)
				}
				return nil
			}}).backup(t.Context())
			accept := clone.refusedRollback(dir, test.reason)
			original.backup(dir)
			clone.fails(Command("test"), dir, accept) // a token that stays in a script accepts nothing else
			clone.backup(dir, clone.refusedRollback(dir, test.reason))
			clone.backup(dir, "--prune", "--keep=0")
			wantIntact(t, dir)
		})
	}
}

// Only a recovery that the record does not know may excuse a loss.
func TestRecoveryContinues(t *testing.T) {
	type points = []replication.EntryID
	for _, test := range []struct {
		saved, now points
		settled    replication.StreamID
		want       bool
	}{
		{nil, nil, 150, false}, {points{5}, points{5}, 90, false}, {points{5}, nil, 90, false},
		{points{5}, points{5, 5}, 90, true}, {points{5}, points{3}, 90, true}, {nil, nil, 90 + state.RecoveryGap, true},
	} {
		s := stream{Recoveries: test.saved}
		previous := &record{ClusterDump: state.ClusterDump{Settled: 100}, Streams: []stream{s}}
		c := comparison{previous: previous, saved: previous.byKey(), recoveries: recoveries{s.ID: test.now},
			bases: map[streamKey]replication.EntryID{s.key(): 0},
			dump:  &state.Dump{ClusterDump: state.ClusterDump{Settled: test.settled}, Streams: []state.StreamDump{s.StreamDump}}}
		if c.isCatalogRecovered() != test.want {
			t.Errorf("%+v", test)
		}
		other := &stream{StreamDump: state.StreamDump{ID: 1}}
		c.saved[other.key()], c.bases[other.key()] = other, 0
		if test.now != nil && (c.isCatalogRecovered() || c.lostEntry([]*stream{other}) == "") {
			t.Errorf("%+v excuses another stream", test)
		}
	}
	if contradicts(&stream{Term: 3, Last: position{ID: 9, Chain: 1}}, beginning{term: 2 << 32}, nil) {
		t.Error("a recovery during the previous run counts as a rollback")
	}
}

// A record that is dated ahead must expire with those around it. If that would be a guess, the prune must say so.
func TestRecordDatedAhead(t *testing.T) {
	for _, test := range []struct {
		ages    []time.Duration // in days
		expired int
		warns   bool
	}{
		{[]time.Duration{50, -400, 48, 31, 29, 0}, 3, false},
		{[]time.Duration{50, -400, -401, 31, 0}, 3, false},
		{[]time.Duration{50, 40, -400, 29, 0}, 1, false},
		{[]time.Duration{-400, 50, 40, 0}, 2, false},
		{[]time.Duration{50, -400, 9000, 20, 0}, 0, false},
		{[]time.Duration{50, 49, 5, 47, 0}, 1, true},
		{[]time.Duration{5, 49, 47, 0}, 0, true},
		{[]time.Duration{-400, -401, 9000, 0}, 0, true},
	} {
		var out strings.Builder
		r, now := run{history: &history{}, keep: 30 * day, bar: terminal.NewBar(&out)}, new(record)
		now.Began = time.Now()
		for i, age := range test.ages {
			r.history.insert(recordName{number: i, began: now.Began.Add(-age * day)})
		}
		if got := r.expired(now); got != test.expired || strings.Contains(out.String(), "pruning stops") != test.warns {
			t.Errorf("%d: %d have expired. %s", test.ages, got, &out)
		}
	}
}
