package archive

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Signature shows that a cluster uses the archive (A7). Its file is named after it, so a listing tells all.
type Signature struct {
	Number   uint64 // random, and in the cluster's catalog
	Disputed bool   // that cluster has found a rival
}

const disputedSuffix = "-disputed"

func (r Root) signatures() string { return r.Cluster + "/signatures/" }

func (r Root) signaturePath(s Signature) string {
	path := fmt.Sprintf("%s%016x", r.signatures(), s.Number)
	if s.Disputed {
		return path + disputedSuffix
	}
	return path
}

// SignatureAddress returns how an operator finds a signature.
func (r Root) SignatureAddress(s Signature) string { return r.Address(r.signaturePath(s)) }

// Sign writes a signature.
func (r Root) Sign(ctx context.Context, s Signature) error {
	return r.Store.Put(ctx, r.signaturePath(s), timestamp())
}

// timestamp is the content of a file whose name tells all. It is for operators.
func timestamp() []byte { return []byte(time.Now().UTC().Format(time.RFC3339) + "\n") }

// RemoveSignature deletes a signature.
func (r Root) RemoveSignature(ctx context.Context, s Signature) error {
	return r.Store.Remove(ctx, r.signaturePath(s))
}

// Signatures lists the signatures in the order of their numbers. It ignores other files.
func (r Root) Signatures(ctx context.Context) (list []Signature, err error) {
	sizes, err := r.Store.ListAfter(ctx, r.signatures(), "")
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		digits, disputed := strings.CutSuffix(name, disputedSuffix)
		if number, err := strconv.ParseUint(digits, 16, 64); err == nil {
			list = append(list, Signature{number, disputed})
		}
	}
	return list, err
}

// Dispute returns the address of a signature which says that two histories of the cluster have used the archive, and that
// no operator has settled that; "" if there is none. Records may then be of either.
func (r Root) Dispute(ctx context.Context) (string, error) {
	list, err := r.Signatures(ctx)
	if i := slices.IndexFunc(list, func(s Signature) bool { return s.Disputed }); i >= 0 {
		return r.SignatureAddress(list[i]), err
	}
	return "", err
}
