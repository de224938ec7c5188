package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/engine/store/storetest"
)

// cached returns a cluster with stream 7, which n1 has in a table and in its cache. tune may be nil.
func cached(t *testing.T, tune func(*engine.Config)) *fixture {
	f := newFixture(t, 2)
	f.fill(7, 20)
	f.flushAndStop(0)
	f.Nodes[0].Tune = tune
	f.Nodes[0].Start()
	if _, err := f.Nodes[0].Engine.WaitCommit(f.ctx, 7, f.config, 19); err != nil {
		t.Fatal(err)
	}
	f.wholeHere(0, 7, 20)
	return f
}

// damageFirstEntry damages the only block of stream 7 on n1, which keeps running.
func (f *fixture) damageFirstEntry() {
	fs, dir := f.Nodes[0].Disk()
	if err := storetest.Damage(fs, dir, noise(7, 1)[:32]); err != nil {
		f.t.Fatal(err)
	}
}

// An operator relies on a verification before the next disk is replaced, so the cache must not hide damage from it.
func TestVerifyBypassesCache(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := cached(t, nil)
		f.damageFirstEntry()
		v, err := f.Nodes[0].Engine.Verifier.Verify(7, 0, 0, 100)
		if err != nil {
			t.Fatal(err)
		}
		if r, _, err := v.Next(f.ctx); r.State != scrub.RunDamaged || err != nil {
			t.Errorf("the first run is %+v: %v", r, err)
		}
	})
}

// Nor from the scrub, which would never find any in a store that fits into the cache. The block has the last entry
// too, without which the replica could not be loaded again.
func TestScrubBypassesCache(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := cached(t, scrubFast)
		f.damageFirstEntry()
		f.awaitScrub(0, 0, 7, "repaired", func(k scrub.Result) bool { return k.Damaged > 0 && k.Repaired == k.Damaged })
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		f.wholeHere(0, 7, 20)
	})
}

// A node that could not start again must neither pass a verification, nor let other nodes delete their copies.
func TestDamagedManifestIsNotVerified(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := cached(t, nil)
		e := f.Nodes[0].Engine
		f.awaitVerified(true)
		fs, dir := f.Nodes[0].Disk()
		names, err := fs.List(dir + "/db")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if !strings.HasPrefix(name, "MANIFEST-") {
				continue
			}
			emptied, err := fs.Create(dir+"/db/"+name, vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			emptied.Close()
		}
		f.awaitVerified(false)
		if _, err := e.Verifier.Verify(7, 0, 0, 100); engine.KindOf(err) != engine.KindCorrupt {
			t.Errorf("a verification returns %v", err)
		}
	})
}

// awaitVerified waits until n1, as the only member, has or has not verified stream 7.
func (f *fixture) awaitVerified(verified bool) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for f.Nodes[0].Engine.Verifier.MembersVerified(f.ctx, 7, f.Configuration(0)) != verified {
		select {
		case <-tick.C:
		case <-f.ctx.Done():
			f.t.Fatalf("MembersVerified never returns %v", verified)
		}
	}
}

// A former member that returns late must not delete its copy on a word that was given before damage was found.
func TestDamageEndsVerification(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := cached(t, nil)
		e := f.Nodes[0].Engine
		f.awaitVerified(true)
		f.damageFirstEntry()
		v, err := e.Verifier.Verify(7, 0, 0, 100)
		if err == nil {
			_, _, err = v.Next(f.ctx)
		}
		if err != nil || e.Verifier.MembersVerified(f.ctx, 7, f.Configuration(0)) {
			t.Errorf("the damaged replica counts as verified: %v", err)
		}
	})
}
