package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// Each object links to the previous one, so a missing object also loses that link. If the history has forked, an
// object below the hole may belong to the other history and still have the same ids.
//
// The links are therefore stored a second time: a page lists the chains of its objects, and a record lists the
// chains of the objects after the last page. Each such list comes from a single history. So if one chain in a list
// is known to be the stream's, all earlier chains in the list are too, whichever cluster wrote it.

// link picks the stream's objects from a listing. The parameter whole describes the wanted objects as if they were one:
// it has their span, and the chain and Sum of the last.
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

// ancestry is a set of chains that are proven to belong to a stream's history.
type ancestry map[replication.Chain]bool

// learn takes the chains of one history, oldest first, and adds every chain that precedes an already proven one.
func (a ancestry) learn(chains []replication.Chain) {
	proven := false
	for _, chain := range slices.Backward(chains) {
		proven = proven || a[chain]
		if proven {
			a[chain] = true
		}
	}
}

// ancestryOf uses records and pages to prove which chains belong to the stream. The proof is needed for listed objects
// that lie below a hole, where the links of the manifest linked end. It returns nil if no such object is listed.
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

// learnFromRecords adds the chains that the stream's records prove. It starts over if a record is replaced
// meanwhile.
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

// SetChains sets r.Chains from the stream's outline (see manifest.go): the chains of the last page and of the objects
// after it. A record of timeline 0 gets none, because release 0.4 would refuse such a record.
func (r *Record) SetChains(outline object.Manifest) {
	from := len(outline) - 1
	for from > 0 && !outline[from].IsPage() {
		from--
	}
	if r.Timeline != 0 && from >= 0 {
		r.Chains = chainsOf(outline[from:])
	}
}
