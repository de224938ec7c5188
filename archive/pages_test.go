package archive

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/archive/object"
)

// A long stream without pages must get them batch by batch, despite holes. A second attempt must go on where the first
// has failed, and a node that may not write must keep a short outline all the same.
func TestPagesOfLongStream(t *testing.T) {
	const objects, batch = 400, 2 * batchPages
	for _, writes := range []bool{true, false} {
		withBare(t, 1<<20, func(b *bare) {
			st, own := b.write(1, 0, objects, 1)
			st.writesPages = writes
			for _, i := range []int{3 * batch, batch - 1, 2} {
				b.must(st.Folder.Remove(b.Context(), own[i]))
				own = slices.Delete(own, i, i+1)
			}
			mostLists := int64(objects/batch + 1)
			if writes {
				b.store.BeforePut(func(string, []byte) { b.store.Away.Store(len(b.store.Names("/pages/")) > objects/3) })
				if _, err := b.Outline(b.Context(), st); err == nil {
					b.Fatal("the first attempt has not failed")
				}
				b.store.BeforePut(func(string, []byte) {})
				b.store.Away.Store(false)
				mostLists = mostLists/2 + 1
			}
			b.Traffic.Lists.Store(0)
			outline, err := b.Outline(b.Context(), st)
			b.must(err)
			unpaged := slices.DeleteFunc(slices.Clone(outline), object.Name.IsPage)
			if lists := b.Traffic.Lists.Load(); lists > mostLists || len(unpaged) > batch+4 {
				b.Errorf("%d listings leave %d objects without a page", lists, len(unpaged))
			}
			if m, err := b.Manifest(b.Context(), st, SpanOf(st.Extent())); err != nil || !slices.Equal(m, own) {
				b.Errorf("the manifest has %d objects, want %d: %v", len(m), len(own), err)
			}
			if stored := len(b.store.Names("/pages/")); !writes && stored > 0 {
				b.Errorf("%d pages are stored", stored)
			}
		})
	}
}
