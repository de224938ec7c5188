package decide

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/failover/wal"
)

const segment = 1 << 20

// Timeline 1 has ended at 1000. The promotions to 2 and 4 have failed.
var (
	first  = wal.History{{Timeline: 1}}
	stream = State{
		Database: Database{7, 15, segment}, History: branch(first, 3, 1000), End: 2000, Reserved: 4, Backups: []Backup{{}},
	}
)

func branch(h wal.History, t wal.Timeline, at wal.Position) wal.History {
	return append(slices.Clone(h), wal.Branch{Timeline: t, Begin: at})
}

// No directory may follow with WAL that the stream lacks, and a stranger's must never be changed.
func TestJoin(t *testing.T) {
	const refused = ""
	for name, c := range map[string]struct {
		dir              Directory
		otherBytes       bool
		member, stranger Step
	}{
		"empty":                   {Directory{Empty: true}, false, Clone, Clone},
		"half rewound":            {Directory{Invalid: true, Copied: true}, false, Clone, Clone},
		"a base backup":           {Directory{Copied: true}, false, Follow, refused},
		"no readable WAL":         {Directory{}, false, Clone, refused},
		"at the end":              {Directory{History: stream.History, End: 2000}, false, Follow, Follow},
		"past the end":            {Directory{History: stream.History, End: 2008}, false, Offer, refused},
		"shipped WAL recycled":    {Directory{History: first, End: 1008, Past: wal.Past{Recycled: 1000}}, false, Rewind, refused},
		"its own WAL recycled":    {Directory{History: first, End: 1016, Past: wal.Past{Recycled: 1008}}, true, refused, refused},
		"at the fork":             {Directory{History: first, End: 1000}, false, Follow, Follow},
		"past the fork":           {Directory{History: first, End: 1008}, false, Rewind, refused},
		"a failed promotion":      {Directory{History: branch(first, 2, 1000), End: 1100}, false, Rewind, refused},
		"the last promotion":      {Directory{History: branch(stream.History, 4, 2000), End: 2100}, false, Rewind, refused},
		"a number never reserved": {Directory{History: branch(stream.History, 5, 2000), End: 2100}, false, Clone, refused},
		"same number, other fork": {Directory{History: branch(first, 3, 800), End: 1500}, false, Clone, refused},
		"same fork, other bytes":  {Directory{History: stream.History, End: 1500}, true, Clone, refused},
		"ahead, with other bytes": {Directory{History: stream.History, End: 2008}, true, Clone, refused},
	} {
		for member, want := range map[bool]Step{true: c.member, false: c.stranger} {
			d := c.dir
			d.Database, d.Member, d.Matches = stream.Database, member, Common(stream, d) != 0 && !c.otherBytes
			if got, err := Join(stream, d, 15); got != want || (err != nil) != (want == refused) {
				t.Errorf("%s, member %v: got %q, %v, want %q", name, member, got, err, want)
			}
		}
	}
	for name, c := range map[string]struct {
		state State
		dir   Directory
		major int
		want  Step
	}{
		"create":         {State{}, Directory{Empty: true}, 18, Found},
		"adopt":          {State{}, Directory{History: first, End: 80}, 18, Found},
		"adopt a backup": {State{}, Directory{Copied: true}, 18, refused},
		"other programs": {stream, Directory{Empty: true}, 18, refused},
		"the first promotion": {
			State{Database: stream.Database, History: first, End: 80, Reserved: 2},
			Directory{Database: stream.Database, Member: true, History: branch(first, 2, 80), End: 160}, 15, Found,
		},
		"another database": {stream, Directory{Database: Database{8, 15, segment}, Member: true}, 15, refused},
	} {
		if got, err := Join(c.state, c.dir, c.major); got != c.want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
	}
}

// The refusal of an upgraded directory must not send the operator back to the old programs.
func TestJoinUpgraded(t *testing.T) {
	if _, err := Join(stream, Directory{Database: Database{8, 18, segment}}, 18); err == nil || !strings.Contains(err.Error(), "new stream") {
		t.Errorf("got %v", err)
	}
}

// A standby must not be promoted before a whole record, and must not wait for the rest of a partial one.
func TestCaughtUp(t *testing.T) {
	for name, c := range map[string]struct {
		replayed, end wal.Position
		length        uint32
		want, fails   bool
	}{
		"at the end":                     {replayed: 2000, end: 2000, want: true},
		"before a whole record":          {replayed: 1960, end: 2000, length: 34},
		"before one that fills its page": {replayed: 8000, end: 8192, length: 192},
		"before a partial one":           {replayed: 8000, end: 8192, length: 193, want: true},
		"partial because of a header":    {replayed: 8192, end: 16384, length: 8169, want: true},
		"before a length of zero":        {replayed: 1960, end: 2000},
		"on the parent's timeline":       {replayed: 1000, end: 2000, length: 5000},
		"in a closed segment":            {replayed: segment, end: 8192, want: true},
		"ahead":                          {replayed: 2008, end: 2000, fails: true},
	} {
		s := stream
		s.End = c.end
		got, err := CaughtUp(s, c.replayed, func(wal.Position) (uint32, error) { return c.length, nil })
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

// A timeline must have a number of its own, and begin exactly after the last whole record.
func TestBranch(t *testing.T) {
	s := stream.Reserve()
	if got, err := s.Branch(1960, branch(s.History, 5, 1960)); err != nil || got.Timeline() != 5 || got.EndOf(3) != 1960 {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, written := range []wal.History{branch(s.History, 4, 1960), branch(s.History, 5, 1900), branch(first, 5, 1960)} {
		if _, err := s.Branch(1960, written); err == nil {
			t.Errorf("%v is accepted", written)
		}
	}
}

// A standby must get each byte once, and none that a promotion has abandoned.
func TestContinue(t *testing.T) {
	for _, c := range []struct {
		next, start wal.Position
		timeline    wal.Timeline
		want        string
	}{
		{100, 100, 1, "abcd"}, {102, 100, 1, "cd"}, {104, 100, 1, ""}, {99, 100, 1, "gap"},
		{998, 998, 1, "ab"}, {1000, 1002, 1, ""}, {1000, 1000, 3, "abcd"},
	} {
		got, err := Continue(stream.History, c.next, c.timeline, c.start, []byte("abcd"))
		if err != nil {
			got = []byte("gap")
		}
		if string(got) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// The better standby should lead, but a dead one must not keep the others from leading.
func TestYield(t *testing.T) {
	for _, c := range []struct {
		successor string
		other     wal.Position
		yielded   wal.Timeline
		want      bool
	}{
		{"", 1 << 20, 0, false}, {"", 1 << 30, 1, true}, {"", 1 << 30, 3, false},
		{"me", 1 << 30, 0, false}, {"other", 0, 0, true}, {"other", 0, 3, false},
	} {
		s := stream
		s.Successor = c.successor
		yields := Yields{"other": c.yielded}
		if yields.Yield(s, Standby{Name: "me", Replayed: 100}, []Standby{{Name: "other", Replayed: c.other}}) != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

// If the preferred server does not take over, the best of the rest must, whichever of them gets the claim first.
func TestSecondChoice(t *testing.T) {
	alive := []Standby{{Name: "low", Priority: 1}, {Name: "middle", Priority: 2}, {Name: "high", Priority: 3}}
	withDead := append(slices.Clone(alive), Standby{Name: "dead", Priority: 4})
	for _, successor := range []string{"", "dead"} {
		for _, ready := range [][]Standby{alive, withDead} {
			for turn := range alive {
				yields := []Yields{{}, {}, {}}
				for yields[turn].Yield(stream.HandOver(successor), alive[turn], ready) {
					turn = (turn + 1) % len(alive)
				}
				if got := alive[turn].Name; got != "high" {
					t.Errorf("successor %q, %d ready: %s takes over", successor, len(ready), got)
				}
			}
		}
	}
}

// Every moment of the window must have a backup before it, and a backup counts only with all its entries.
func TestBackups(t *testing.T) {
	var all []Backup
	for i := range int64(4) {
		all = append(all, Backup{Data: Range{10 * i, 10*i + 9}, WAL: Range{100 * i, 100*i + 5}, Time: time.Unix(10*i, 0)})
	}
	for seconds, oldest := range map[time.Duration]int{0: 3, 1: 2, 10: 2, 11: 1, 1000: 0} {
		horizon := all[3].Time.Add(-seconds * time.Second)
		if got := Keep(all, horizon); !slices.Equal(got, all[oldest:]) {
			t.Errorf("%d s: got %v", seconds, got)
		}
		if got := Covers(all[oldest:], horizon); got != (seconds < 1000) {
			t.Errorf("%d s: Covers returns %v", seconds, got)
		}
	}
	for _, kept := range [][2]Range{{{1, 38}, {0, 305}}, {{0, 39}, {1, 304}}} {
		if got := Usable(all, kept[0], kept[1]); !slices.Equal(got, all[1:3]) {
			t.Errorf("%v: got %v", kept, got)
		}
	}
}

// A standby must not hold the claim while a better one could lead.
func TestCandidates(t *testing.T) {
	s := stream
	s.End = 1 << 30
	near, best := Standby{Name: "near", Priority: 1, Replayed: s.End - 8}, Standby{Name: "best", Priority: 2, Replayed: s.End}
	for me, want := range map[Standby]Obstacle{
		near: "", {Replayed: s.End}: NeverLeads, {Priority: 1}: FarBehind, {Priority: 1, AtEnd: true}: "",
		{Priority: 1, NoLogin: true}: NoLogin, {Priority: 1, Rejects: true}: RejectsWAL,
	} {
		if got := me.Obstacle(s); got != want {
			t.Errorf("%+v: got %q, want %q", me, got, want)
		}
	}
	pinned := s
	pinned.Pinned = near.Name
	for name, c := range map[string]struct {
		state     State
		me, other Standby
		gives     bool
	}{
		"the worse": {s, near, best, true}, "the better": {s, best, near, false},
		"the successor": {s.HandOver(near.Name), near, best, false}, "in a pause": {pinned.HandOver(""), near, best, false},
		"a switch in a pause": {pinned.HandOver(best.Name), near, best, true},
	} {
		others := []Standby{c.other}
		yields, overtaken := Yields{}.Yield(c.state, c.me, others), Overtaken(c.state, c.me, others)
		if yields != c.gives || overtaken != c.gives {
			t.Errorf("%s: yields %v, overtaken %v", name, yields, overtaken)
		}
	}
}

// A backup must leave space for WAL, and may exceed the disks only if they need not hold all of it.
func TestRoom(t *testing.T) {
	for room, want := range map[Room]int64{{}: 0, {Free: 90}: 60, {Free: 90, Local: 70}: 60, {Free: 90, Local: 10}: math.MaxInt64} {
		if got := room.Allowance(); got != want {
			t.Errorf("%+v: got %d, want %d", room, got, want)
		}
	}
	if room := (Room{Free: 90}); room.Exhausted(Room{Free: 30}) || !room.Exhausted(Room{Free: 20}) {
		t.Error("a backup does not stop soon after its allowance is gone")
	}
}

// A failover must not shorten the time that can be restored, and the operator must be able to.
func TestKeeper(t *testing.T) {
	now := time.Unix(1e9, 0)
	long, short := Periods{Keep: time.Hour, KeepArchived: time.Hour}, Periods{Keep: time.Minute, KeepArchived: time.Minute}
	a, me := Keeper{Name: "a", Periods: long}, Keeper{Name: "me", Periods: short}
	missed := func(d time.Duration) Keeper { return Keeper{"a", long, now.Add(-d)} }
	for name, c := range map[string]struct {
		before, want Keeper
		running      map[string]Periods
		archived     bool
	}{
		"after release 0.4":     {want: me, archived: true},
		"a failover":            {before: a, want: missed(0)},
		"a switch":              {before: a, want: a, running: map[string]Periods{"a": long}},
		"lowered here":          {before: Keeper{Name: "me", Periods: long}, want: me},
		"lowered there too":     {before: a, want: me, running: map[string]Periods{"a": short}},
		"raised":                {before: Keeper{Name: "a"}, want: me},
		"an archive for ever":   {before: Keeper{Name: "a"}, want: Keeper{Name: "a", Missed: now}, archived: true},
		"the keeper is down":    {before: missed(KeeperGrace), want: missed(KeeperGrace)},
		"the keeper is back":    {before: missed(2 * KeeperGrace), want: a, running: map[string]Periods{"a": long}},
		"the keeper is retired": {before: missed(2 * KeeperGrace), want: me},
	} {
		if got := c.before.Next(me, c.running, c.archived, now); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// Uploads that are interrupted after a minute each must become rare, but must go on.
func TestRetryAt(t *testing.T) {
	first, attempts := time.Unix(0, 0), 0
	for at := first; at.Sub(first) < 24*time.Hour; attempts++ {
		at = RetryAt(first, at.Add(time.Minute), 6*time.Hour)
	}
	if attempts != 11 {
		t.Errorf("%d attempts in a day", attempts)
	}
}
