package archive

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
)

// Release 0.4 has no timelines. It writes only while its nodes have found no other cluster's signature, and marks each
// record that a clone may have written. This file is what timeline 0 still needs of that.

const unconfirmedSuffix, disputedSuffix = ".unconfirmed", "-disputed"

// mayWriteAsRelease4 reports whether an upgraded node may go on with timeline 0, because older nodes vouch for it.
func (o *Ownership) mayWriteAsRelease4(a *state.Archive, at state.Location) bool {
	if o.service.cfg.Catalog.Snapshot().ClusterVersion() >= state.Version8 {
		return false
	}
	known := o.title(o.tenure(at))
	return known.Alone && known.Standing == timeline.Owned && !a.Disputed(at.ID)
}

// takeOverAsRelease4 adopts a location while older nodes run. They sign it, and then vouch for it.
func (o *Ownership) takeOverAsRelease4(ctx context.Context, at state.Location) error {
	cfg := &o.service.cfg
	root, err := o.service.Root(ctx, at)
	if err != nil {
		return err
	}
	err = root.whileMounted(ctx, func() error {
		if err := o.checkAloneAsRelease4(ctx, root, at); err != nil {
			return err
		}
		if err := root.UnregisterExcept(ctx, cfg.Self); err != nil {
			return err
		}
		return root.register(ctx, cfg.Self, timeline.Registration{Site: cfg.Site, Confirmed: true})
	})
	if err == nil {
		o.acquire(ctx, o.tenure(at), title{Standing: timeline.Owned})
	}
	return err
}

// checkAloneAsRelease4 returns a *RivalError if the older nodes have found another history at a location, or are about to.
func (o *Ownership) checkAloneAsRelease4(ctx context.Context, root Root, at state.Location) error {
	signatures, errSignatures := root.listAll(ctx, root.signatures())
	records, errRecords := root.allRecords(ctx)
	s, err := o.service.cfg.Catalog.Refresh(ctx) // after the listings, so that it knows all of this cluster's files in them
	if err := cmp.Or(errSignatures, errRecords, err); err != nil {
		return err
	}
	a := s.Archive()
	switch {
	case s.ClusterVersion() >= state.Version8:
		return state.ErrMovedOn
	case a.Disputed(at.ID):
		return &RivalError{a.Rival}
	}
	for name := range signatures {
		number, err := strconv.ParseUint(strings.TrimSuffix(name, disputedSuffix), 16, 64)
		if err == nil && at.ID <= a.Signed && !slices.Contains(a.Signatures, number) {
			return &RivalError{root.Address(root.signatures() + name)}
		}
	}
	for id, l := range records {
		reached := s.Revision()
		if d, _ := s.StreamByID(id); d.Archived != nil {
			reached = d.Archived.Revision
		}
		if i := slices.IndexFunc(l.files, func(f recordFile) bool { return f.timeline != 0 || f.revision > reached }); i >= 0 {
			return &RivalError{root.Address(l.Folder.records() + l.files[i].name)}
		}
	}
	return nil
}

func (r Root) signatures() string { return r.Cluster + "/signatures/" }

// Dispute returns the address of a signature which says that two histories have written to timeline 0; "" if there is none.
func (r Root) Dispute(ctx context.Context) (string, error) {
	sizes, err := r.listAll(ctx, r.signatures())
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if strings.HasSuffix(name, disputedSuffix) {
			return r.Address(r.signatures() + name), err
		}
	}
	return "", err
}

// Unconfirmed reports whether the cluster that has used the archive last may have been a clone. In release 0.4, such
// a cluster leaves no note of its drops, or of a move to another location.
func (r Root) Unconfirmed(ctx context.Context) (bool, error) {
	nodes, err := r.registered(ctx)
	for _, n := range nodes {
		if found, err := r.registration(ctx, n); err != nil || !found.Confirmed {
			return err == nil, err
		}
	}
	return false, err
}
