package archiver_test

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
)

// During an upgrade, an adoption must work as in release 0.4: it refuses a rival's files, writes nothing that the older
// nodes cannot read, and lasts.
func TestAdoptionBeforeTimelines(t *testing.T) {
	runAs(t, 1, state.Version7, func(t *testing.T, f *fixture) {
		f.evict(10)
		_, err := f.Catalogs[0].Propose(f.Ctx, "archive", &state.ArchiveChanged{Action: state.AddSignature, Signature: 1, Location: state.Location{ID: 1}})
		f.must(err)
		put := func(name string) {
			f.must(f.store.Put(f.Ctx, fmt.Sprintf("%016x/%s", f.Catalogs[0].Number(), name), nil))
		}
		put("signatures/0000000000000001")
		f.startNextAt(elsewhere)
		f.emptyCache()
		for _, rival := range []string{"signatures/0000000000000002", fmt.Sprintf("records/%d/%020d-1.json", f.desc().ID, 1000)} {
			put(rival)
			f.wantDispute()
			f.hide(rival)
		}
		f.must(f.adopt())
		if files := f.store.Names("/timelines/"); len(files) > 0 {
			t.Errorf("the archive has %q", files)
		}
		f.restart(func() { f.Newest = state.VersionNewest })
		f.wantStanding(timeline.Owned)
	})
}
