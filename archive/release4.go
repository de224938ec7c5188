package archive

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// Release 0.4 has no timelines. Its clusters leave signature files in the archive, and write only while they find
// no signature of another cluster. They also mark each record that a clone may have written. This file reads those
// signatures and marks, which timeline 0 still needs.

const unconfirmedSuffix, disputedSuffix = ".unconfirmed", "-disputed"

func (r Root) signatures() string { return r.Cluster + "/signatures/" }

// Dispute returns the address of a signature file that says that two histories have written to timeline 0, or ""
// if there is none.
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
