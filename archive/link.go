package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// A missing object takes with it the link to the one before. Where the history has forked, an object below that hole may
// be the other history's, with the same ids. So the links have a second copy: a page has those of its objects, and a record
// those after the last page. Each is a list of chains of one history. Whichever cluster has written it, if one of its
// chains is the stream's, then so are all earlier ones.

// link picks the stream's objects from a listing. whole describes them as if they were one object.
func (st *Stream) link(ctx context.Context, listed []object.Name, whole object.Name) (m object.Manifest, err error) {
	var own ancestry
	trusted := func(n object.Name) bool { return own[n.Chain] || (!st.Contested && survives(st.Desc, n)) }
	m = object.Link(listed, whole.Span(), whole.Sum, whole.Chain, trusted)
	if st.Contested {
		own, err = st.Folder.ancestryOf(ctx, listed, m, whole)
	}
	if own != nil {
		m = object.Link(listed, whole.Span(), whole.Sum, whole.Chain, trusted)
	}
	return m, err
}

// ancestry is chains that are proven to be a stream's.
type ancestry map[replication.Chain]bool

// learn takes the chains of one history, in order.
func (a ancestry) learn(chains []replication.Chain) {
	proven := false
	for _, chain := range slices.Backward(chains) {
		proven = proven || a[chain]
		if proven {
			a[chain] = true
		}
	}
}

// ancestryOf returns what records and pages prove of the objects below the linked ones; nil if none is listed there.
func (f Folder) ancestryOf(ctx context.Context, listed []object.Name, linked object.Manifest, whole object.Name) (ancestry, error) {
	own, below := ancestry{whole.Chain: true}, whole.Span()
	if len(linked) > 0 {
		own[linked[0].Base], own[linked[0].Chain], below.Last = true, true, linked[0].First-1
	}
	if !slices.ContainsFunc(listed, func(n object.Name) bool { return below.First <= n.Last && n.Last < below.Last }) {
		return nil, nil
	}
	if err := f.learnFromRecords(ctx, own); err != nil {
		return nil, err
	}
	pages, err := f.listPages(ctx)
	for _, page := range slices.Backward(pages) {
		if err == nil && page.First <= below.Last && below.First <= page.Last {
			var objects object.Manifest
			objects, err = f.getPage(ctx, page)
			own.learn(slices.Concat([]replication.Chain{page.Base}, chainsOf(objects), []replication.Chain{page.Chain}))
		}
	}
	return own, err
}

// learnFromRecords lists the records again if one is replaced meanwhile.
func (f Folder) learnFromRecords(ctx context.Context, own ancestry) (err error) {
	for range recordAttempts {
		var records Records
		records, err = f.Records(ctx)
		for _, file := range slices.Backward(records.files) {
			if err != nil || file.isDrop() {
				continue
			}
			if r, failed := f.getRecord(ctx, file); failed == nil {
				own.learn(append(r.Chains, r.Last.Chain))
			} else if !errors.Is(failed, ErrRecordDamaged) {
				err = failed
			}
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

func chainsOf(m object.Manifest) (chains []replication.Chain) {
	for _, n := range m {
		chains = append(chains, n.Chain)
	}
	return chains
}

// SetChains adds the links that no page of the stream's outline has. Release 0.4 would refuse them.
func (r *Record) SetChains(outline object.Manifest) {
	from := len(outline) - 1
	for from > 0 && !outline[from].IsPage() {
		from--
	}
	if r.Timeline != 0 && from >= 0 {
		r.Chains = chainsOf(outline[from:])
	}
}
