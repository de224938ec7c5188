package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sort"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// The only purpose of pages is to save requests. If a page is missing, damaged or outdated, a reader lists the page's
// objects in the store, and the archiver writes the page again. So pages need no verification, and a move, a restore
// and a recovery ignore them.

func (f Folder) pages() string { return fmt.Sprintf("%s/pages/%d/", f.Cluster, f.Stream) }

func (f Folder) listPages(ctx context.Context) (pages []object.Name, err error) {
	sizes, err := f.listAll(ctx, f.pages())
	for _, text := range slices.Sorted(maps.Keys(sizes)) {
		if page, ok := object.ParsePageFile(text); ok {
			pages = append(pages, page)
		}
	}
	return pages, err
}

// getPage returns the objects of a page; none if it is missing or damaged.
func (f Folder) getPage(ctx context.Context, page object.Name) (object.Manifest, error) {
	data, err := f.Store.Get(ctx, f.pages()+page.PageFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	m, _ := object.DecodePage(page, data)
	return m, nil
}

func (f Folder) putPage(ctx context.Context, page object.Name, m object.Manifest) error {
	return f.Store.Put(ctx, f.pages()+page.PageFile(), m.EncodePage())
}

// RemovePages deletes the pages that end below an entry.
func (f Folder) RemovePages(ctx context.Context, below replication.EntryID) error {
	pages, err := f.listPages(ctx)
	for _, page := range pages {
		if err == nil && page.Last < below {
			err = f.Store.Remove(ctx, f.pages()+page.PageFile())
		}
	}
	return err
}

// pageKey identifies the objects of a page in the cache.
type pageKey struct {
	outlineKey
	page object.Name
}

// pagePart loads the objects of a page.
func (st *Stream) pagePart(page object.Name) part {
	return part{pageKey{st.outlineKey(), page}, page.Span(), object.PageObjects * nameBytes, func(ctx context.Context) (any, error) {
		m, err := st.Folder.getPage(ctx, page)
		if m == nil && err == nil {
			m, _, err = st.listPage(ctx, page)
		}
		return m, err
	}}
}

// listPage returns the objects of a page as the store lists them now.
func (st *Stream) listPage(ctx context.Context, page object.Name) (object.Manifest, Listing, error) {
	listing, err := st.Folder.ListWithin(ctx, page.Span())
	if err != nil {
		return nil, listing, err
	}
	m, err := st.link(ctx, listing.Names, page)
	return m, listing, err
}

// relistPage calls listPage, and caches the result for readers. If the listing is complete and differs from the
// stored page, the page is rewritten: the page may be damaged, or an object may have been rewritten under another
// name.
func (s *Service) relistPage(ctx context.Context, st *Stream, page object.Name) (object.Manifest, Listing, error) {
	m, listing, err := st.listPage(ctx, page)
	if err != nil {
		return nil, listing, err
	}
	s.cache.put(pageKey{st.outlineKey(), page}, m, int64(cap(m))*nameBytes)
	kept := object.Span{First: max(page.First, st.Extent().First), Last: page.Last}
	if m.Holes(kept) == nil && st.writesPages {
		if stored, err := st.Folder.getPage(ctx, page); err == nil && !slices.Equal(stored.Within(kept), m.Within(kept)) {
			_ = st.Folder.putPage(ctx, page, m) // after a failure, readers keep listing the objects
		}
	}
	return m, listing, nil
}

func (s *Service) pageObjects() int { return cmp.Or(s.cfg.PageObjects, object.PageObjects) }

// mayHavePages is false for a stream that has never had enough entries to fill a page.
func (s *Service) mayHavePages(st *Stream) bool {
	return st.Extent().Last.ID >= replication.EntryID(s.pageObjects())
}

// WritePages puts the objects after a stream's last page into new pages, as long as there are enough objects to fill a
// page. The result done is false if WritePages has to be called again.
func (s *Service) WritePages(ctx context.Context, st *Stream) (done bool, err error) {
	if !s.mayHavePages(st) || !st.writesPages {
		return false, nil
	}
	outline, err := s.outline(ctx, st, SpanOf(st.Extent()))
	paged := sort.Search(len(outline), func(i int) bool { return !outline[i].IsPage() })
	if err != nil || len(outline)-paged < s.pageObjects() {
		return err == nil, err
	}
	pages, rest, err := s.addPages(ctx, st, outline[:paged], outline[paged:], 0)
	if err == nil {
		s.remember(st, slices.Concat(pages, rest))
	}
	return err == nil, err
}

// pageAhead appends pages for the listed objects to begun, the beginning of an outline. It reports whether the
// objects continue begun.
//
// The true end of the stream is not listed yet, so pageAhead guesses: it assumes that the last listed object
// belongs to the stream, or comes from a failed upload that branches off within the last page. A wrong guess only
// costs time, because readers use only pages to which links lead from the catalog.
func (s *Service) pageAhead(ctx context.Context, st *Stream, begun object.Manifest, listed []object.Name) (_ object.Manifest, linked bool, _ error) {
	guess := listed[len(listed)-1]
	guess.First = max(begun.Next(), st.Extent().First)
	m, err := st.link(ctx, listed, guess)
	if err != nil || !begun.LeadsTo(m) || (len(begun) > 0 && !begun[len(begun)-1].IsPage()) {
		return nil, false, err
	}
	pages, _, _ := s.addPages(ctx, st, begun, m, s.pageObjects()) // readers list the objects of a page that is not stored
	return pages, true, nil
}

// pagesAtOnce is how many pages are written at the same time.
const pagesAtOnce = 10

// addPages groups the objects in rest into new pages, and appends them to the given pages. It also stores the new
// pages, if this node may write. It leaves at least spare objects ungrouped. It returns all pages and the remaining
// objects, even with an error.
func (s *Service) addPages(ctx context.Context, st *Stream, pages, rest object.Manifest, spare int) (_, _ object.Manifest, _ error) {
	var writing errgroup.Group
	writing.SetLimit(pagesAtOnce)
	pages = slices.Clip(pages)
	for n := s.pageObjects(); n+spare <= len(rest); {
		objects := rest[:n]
		if n < len(rest) && !objects.LeadsTo(rest[n:]) { // no link would lead to a page that ends at a hole
			n++
			continue
		}
		previous := object.Name{Last: min(rest[0].First, st.Extent().First) - 1, Chain: rest[0].Base, Sum: rest[0].Prev}
		if len(pages) > 0 {
			previous = pages[len(pages)-1]
		}
		page := objects.PageAfter(previous)
		if st.writesPages {
			writing.Go(func() error { return st.Folder.putPage(ctx, page, objects) })
		}
		pages, rest, n = append(pages, page), rest[n:], s.pageObjects()
	}
	return pages, rest, writing.Wait()
}
