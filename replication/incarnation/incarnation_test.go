package incarnation

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// disk is a data directory whose whole past is known.
type disk struct {
	lineage Lineage
	mark    Mark
	events  []uint64 // a random number for each start and each sync
}

func (d *disk) start(r *rand.Rand) {
	d.lineage, d.events = d.lineage.Next(d.mark, r.Uint64()), append(slices.Clip(d.events), r.Uint64())
}

func (d *disk) sync(r *rand.Rand) {
	d.mark, d.events = d.mark+1, append(slices.Clip(d.events), r.Uint64())
}

func (d *disk) seen() Incarnation {
	i := d.lineage.Current()
	i.Mark = d.mark
	return i
}

// Among directories that are copied, restarted and written at random, one must cover what was seen of
// another exactly if that is part of its own past.
func TestCoversOwnPastOnly(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		disks := []disk{{}}
		disks[0].start(r)
		var states []disk
		for range 60 {
			d := &disks[r.IntN(len(disks))]
			states = append(states, *d)
			switch r.IntN(8) {
			case 0:
				snapshot := states[r.IntN(len(states))]
				snapshot.start(r)
				disks = append(disks, snapshot)
			case 1, 2, 3:
				d.start(r)
			default:
				d.sync(r)
			}
		}
		for _, d := range disks {
			for _, state := range states {
				own := slices.Contains(d.events, state.events[len(state.events)-1])
				if err := d.lineage.Covers(state.seen(), d.mark); (err == nil) != own {
					t.Fatalf("seed %d: %v at %d, seen %v, of its own past: %t: %v", seed, d.lineage, d.mark, state.seen(), own, err)
				}
			}
		}
	}
}

func TestCovers(t *testing.T) {
	short := Lineage(nil).Next(0, 11).Next(50, 12)
	long := short
	for i := range uint64(2 * Longest) {
		long = long.Next(60, 100+i)
	}
	if len(long) != Longest {
		t.Errorf("a lineage has %d incarnations", len(long))
	}
	overridden := short.Override(Incarnation{9, 19, 900}, 13)
	for _, test := range []struct {
		name    string
		lineage Lineage
		seen    Incarnation
		now     Mark
		covers  bool
	}{
		{"never seen", short, Incarnation{}, 0, true},
		{"memory rolled back", short, Incarnation{2, 12, 70}, 60, false},
		{"judged by another node", short, Incarnation{2, 12, 70}, Unknown, true},
		{"seen long ago", long, Incarnation{2, 12, 60}, 60, true},
		{"restarted until it is forgotten", long, Incarnation{2, 12, 70}, 60, false},
		{"overridden", overridden, Incarnation{9, 19, 900}, 60, true},
		{"overridden, and another node knows more", overridden.Next(60, 14), Incarnation{12, 22, 2000}, 60, true},
		{"what was overridden returns", short, overridden.Current(), 900, false},
	} {
		if err := test.lineage.Covers(test.seen, test.now); (err == nil) != test.covers {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}
