package place

import (
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// readsRanges checks that a place returns exactly the bytes that a file has within a range.
func readsRanges(t *testing.T, p Place) {
	t.Helper()
	ctx := t.Context()
	must(t, errors.Join(p.Put(ctx, "ranges/digits", []byte("0123456789")), p.Put(ctx, "ranges/empty", nil)))
	for _, c := range []struct {
		name           string
		offset, length int64
		want           string
	}{
		{"digits", 0, 10, "0123456789"}, {"digits", 0, 1, "0"}, {"digits", 3, 4, "3456"}, {"digits", 9, 1, "9"},
		{"digits", 0, 11, "0123456789"}, {"digits", 8, 5, "89"}, {"digits", 10, 1, ""}, {"digits", 99, 5, ""},
		{"empty", 0, 5, ""}, {"empty", 3, 5, ""},
	} {
		if got, err := p.GetRange(ctx, "ranges/"+c.name, c.offset, c.length); err != nil || string(got) != c.want {
			t.Errorf("%s, %+v: got %q, %v", p, c, got, err)
		}
	}
	for _, name := range []string{"ranges/digit", "nowhere/digits"} {
		if _, err := p.GetRange(ctx, name, 3, 4); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s, the missing file %s: %v", p, name, err)
		}
	}
}

// listsAfter checks that a place lists exactly the files of a folder that follow a name, which need not exist.
func listsAfter(t *testing.T, p Place) {
	t.Helper()
	all := map[string]int64{"01-a": 1, "02-a": 0, "02-b": 3, "03/deep": 4}
	for name, size := range all {
		must(t, p.Put(t.Context(), "lists/1/"+name, make([]byte, size)))
	}
	must(t, p.Put(t.Context(), "lists/10/other", nil))
	for _, after := range []string{"", "00", "01-a", "02", "02-a", "02-b", "03/deep", "99"} {
		want := maps.Clone(all)
		maps.DeleteFunc(want, func(name string, _ int64) bool { return name <= after })
		if got, err := p.ListBetween(t.Context(), "lists/1/", after, "", 0); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s after %q: got %v, %v, want %v", p, after, got, err, want)
		}
	}
	if got, err := p.ListBetween(t.Context(), "lists/1/", "01-a", "02-b", 0); err != nil || !maps.Equal(got, map[string]int64{"02-a": 0}) {
		t.Errorf("%s, between two names: got %v, %v", p, got, err)
	}
	if got, err := p.ListBetween(t.Context(), "lists/2/", "01", "", 0); err != nil || len(got) > 0 {
		t.Errorf("%s, a missing folder: got %v, %v", p, got, err)
	}
}

// A store's quirks and failures must not pass for the content of a file or a folder.
func TestPartsFromOddStores(t *testing.T) {
	simulate(t, "every other answer is cut off", func(t *testing.T, s *store) {
		var gets atomic.Int64
		s.follow(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Header.Get("Range") == "" || gets.Add(1)%2 == 0 {
				return false
			}
			s.begin(w, r, 1)
			panic(http.ErrAbortHandler)
		})
		readsRanges(t, s.place(t))
	})
	simulate(t, "ignores Range", func(t *testing.T, s *store) {
		s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
			r.Header.Del("Range")
			return false
		})
		p := s.place(t)
		must(t, p.Put(t.Context(), "file", []byte("0123456789")))
		_, err := p.GetRange(t.Context(), "file", 3, 4)
		wantError(t, err, "does not return the requested range")
	})
	simulate(t, "sends no Content-Length", func(t *testing.T, s *store) {
		s.follow(func(w http.ResponseWriter, r *http.Request) bool {
			s.s3.ServeHTTP(chunked{w}, r)
			return true
		})
		readsRanges(t, s.place(t))
	})
	simulate(t, "ignores start-after, and has short pages", func(t *testing.T, s *store) {
		s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
			query := r.URL.Query()
			query.Del("start-after")
			query.Set("max-keys", "1")
			r.URL.RawQuery = query.Encode()
			return false
		})
		listsAfter(t, s.place(t))
	})
}

// chunked sends an answer without its length, as some proxies do.
type chunked struct{ http.ResponseWriter }

func (c chunked) WriteHeader(status int) {
	c.Header().Del("Content-Length")
	c.ResponseWriter.WriteHeader(status)
	c.ResponseWriter.(http.Flusher).Flush()
}

// What a killed node leaves in an archive must go in the end. Writes under way and the files of others must stay.
func TestAbandonedFiles(t *testing.T) {
	d := Directory(t.TempDir())
	for name, age := range map[string]time.Duration{
		".killed.1.tmp": 2 * abandonedAfter, ".running.2.tmp": time.Minute, "object": 2 * abandonedAfter, "other.tmp": 2 * abandonedAfter,
	} {
		must(t, d.Put(t.Context(), "a/"+name, nil))
		must(t, os.Chtimes(d.path("a/"+name), time.Time{}, time.Now().Add(-age)))
	}
	_, err := d.ListBetween(t.Context(), "a/", "z", "", 0)
	must(t, err)
	if left, _ := fs.Glob(os.DirFS(d.path("a")), "*"); !slices.Equal(left, []string{".running.2.tmp", "object", "other.tmp"}) {
		t.Fatalf("left %q", left)
	}
}
