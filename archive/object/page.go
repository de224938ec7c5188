package object

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// A page lists consecutive objects of a stream, so that readers need not list them in the store. Its content is their
// names, one on each line, and their checksum. A page's Name describes all those objects as if they were one object
// with 0 frames. So pages link to each other and to later objects as objects do:
//
//	catalog ──Head──▶ object ──Prev──▶ object ──Prev──▶ page ──Prev──▶ page

const (
	// PageObjects is the usual number of objects in a page. S3 lists as many in one request.
	PageObjects = 1000

	pageSuffix = ".page"
)

// IsPage reports whether n stands for the objects of a page. In that case n.Size is the sum of those objects' sizes.
func (n Name) IsPage() bool { return n.Frames == 0 }

// Span returns the entries of an object or a page.
func (n Name) Span() Span { return Span{n.First, n.Last} }

// PageFile returns the name under which a store has page n.
func (n Name) PageFile() string { return n.String() + pageSuffix }

// ParsePageFile is the inverse of Name.PageFile; ok is false for any other text.
func ParsePageFile(text string) (n Name, ok bool) {
	n, _ = ParseName(strings.TrimSuffix(text, pageSuffix))
	return n, n.IsPage() && 0 < n.First && n.First <= n.Last && n.PageFile() == text
}

// PageAfter returns the name of the page with the objects of m. The new page links to the previous page even if
// objects are missing between the two pages.
func (m Manifest) PageAfter(previous Name) Name {
	last := m[len(m)-1]
	return Name{
		First: previous.Last + 1, Base: previous.Chain, Prev: previous.Sum, From: m[0].From, Size: m.Bytes(),
		Last: last.Last, Chain: last.Chain, Sum: last.Sum, Until: last.Until, Recovered: last.Recovered,
	}
}

// EncodePage returns the content of a page.
func (m Manifest) EncodePage() []byte {
	var text []byte
	for _, n := range m {
		text = append(append(text, n.String()...), '\n')
	}
	return append(text, pageSum(text)...)
}

func pageSum(text []byte) string { return fmt.Sprintf("%016x", xxhash.Sum64(text)) }

var errNoPage = errors.New("it does not list the objects of its name")

// DecodePage returns the objects in the content of a page.
func DecodePage(page Name, data []byte) (m Manifest, err error) {
	text := data[:bytes.LastIndexByte(data, '\n')+1]
	if string(data[len(text):]) != pageSum(text) {
		return nil, errChecksum
	}
	last := Name{Last: page.First - 1}
	for line := range strings.Lines(string(text)) {
		n, ok := ParseName(strings.TrimSuffix(line, "\n"))
		if !ok || n.First <= last.Last {
			return nil, errNoPage
		}
		m, last = append(m, n), n
	}
	if last.Last != page.Last || last.Chain != page.Chain {
		return nil, errNoPage
	}
	return m, nil
}

// Follows reports whether n was written as the successor of an object or a page.
func (n Name) Follows(previous Name) bool {
	return n.First == previous.Last+1 && n.Prev == previous.Sum && n.Base == previous.Chain
}

// PageTree holds the listed pages from which links lead back to the first entry of a stream. The tree branches where
// two copies of the cluster have continued the stream differently.
type PageTree struct {
	Pages  []Name // sorted by their last entries, the highest first
	parent map[Name]Name
}

// NewPageTree links the pages that end among the entries of a stream.
func NewPageTree(listed []Name, entries Span) PageTree {
	t, bySum := PageTree{parent: make(map[Name]Name)}, make(map[uint64]Name)
	ascending := func(a, b Name) int {
		return cmp.Or(cmp.Compare(a.Last, b.Last), cmp.Compare(a.Sum, b.Sum), cmp.Compare(a.First, b.First), cmp.Compare(a.Size, b.Size))
	}
	for _, page := range slices.SortedFunc(slices.Values(listed), ascending) {
		switch previous, linked := bySum[page.Prev]; {
		case page.Last < entries.First || page.Last > entries.Last:
			continue
		case linked && page.Follows(previous):
			t.parent[page] = previous
		case page.First > entries.First:
			continue
		}
		t.Pages, bySum[page.Sum] = append(t.Pages, page), page
	}
	slices.Reverse(t.Pages)
	return t
}

// UpTo returns the pages from the stream's first entry up to page, which must be in t.Pages.
func (t PageTree) UpTo(page Name) (m Manifest) {
	for ok := true; ok; page, ok = t.parent[page] {
		m = append(m, page)
	}
	slices.Reverse(m)
	return m
}
