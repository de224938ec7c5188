package place

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"testing"

	"github.com/walle-log/walle/archive/request"
)

// A listing counts each of its pages, and stops at its end. A store that ignores its beginning is found out.
func TestListingInPages(t *testing.T) {
	s := newStore(t)
	b := s.place(t).(*bucket)
	for _, name := range []string{"1", "2", "3", "4", "5", "6"} {
		must(t, b.Put(t.Context(), "a/"+name, nil))
	}
	rewrite := func(change func(url.Values)) {
		s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
			query := r.URL.Query()
			change(query)
			r.URL.RawQuery = query.Encode()
			return false
		})
	}
	rewrite(func(query url.Values) { query.Set("max-keys", "1") })
	counts := make(map[request.Kind]int)
	ctx := request.WithCounter(t.Context(), func(kind request.Kind) { counts[kind]++ })
	if got, err := b.ListBetween(ctx, "a/", "1", "4", 0); err != nil || len(got) != 2 || counts[request.List] != 3 {
		t.Errorf("got %v, %v, with the requests %v", got, err, counts)
	}
	if got, err := b.ListBetween(ctx, "a/", "1", "", 2); err != nil || len(got) != 2 {
		t.Errorf("two are enough, but got %v, %v", got, err)
	}
	must(t, b.CheckStartAfter(ctx, "a/", "1"))
	rewrite(func(query url.Values) { query.Del("start-after") })
	if b.CheckStartAfter(ctx, "a/", "1") == nil {
		t.Error("a store without start-after passes")
	}
}

// A directory is read in no order, so a shortened listing could have gaps.
func TestShortListingOfDirectory(t *testing.T) {
	const files, enough = 3 * listBatch, 10
	d := Directory(t.TempDir())
	for i := range files {
		must(t, os.WriteFile(d.path(fmt.Sprintf("%04d", i)), nil, 0o600))
	}
	got, err := d.ListBetween(t.Context(), "", "0000", "", enough)
	names := slices.Sorted(maps.Keys(got))
	if n := len(names); err != nil || n < enough || n > 2*enough || names[n-1] != fmt.Sprintf("%04d", n) {
		t.Errorf("got %v, %v", names, err)
	}
}
