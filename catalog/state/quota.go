package state

import (
	"cmp"
	"fmt"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/internal/quote"
)

// The fold enforces a role's max_streams, so that statements on two nodes cannot together exceed it. A quota only
// refuses statements. It never drops a stream, and does not keep a recovery from bringing one back.

// Owned returns how many streams and consumers a role owns.
func (s *Snapshot) Owned(role rights.OID) int {
	n, _ := s.owned.Get(role)
	return n
}

// countOwned adds to the number of streams that a role owns.
func (f *Fold) countOwned(role rights.OID, more int) {
	if n := f.now.Owned(role) + more; n > 0 {
		f.now.owned.Set(role, n)
	} else {
		f.now.owned.Delete(role)
	}
}

// checkQuota returns an error if the given number of additional streams would exceed a role's quota.
func (s *Snapshot) checkQuota(role rights.OID, more int) error {
	r, ok := s.rights.ByOID(role)
	if !ok || more <= 0 || r.MaxStreams() == rights.NoLimit || s.Owned(role)+more <= r.MaxStreams() {
		return nil
	}
	return &api.Error{Op: "check", Kind: api.KindQuota,
		Detail: fmt.Sprintf("Role \"%s\" owns %d, and its max_streams is %d.", quote.Line(r.Name), s.Owned(role), r.MaxStreams()),
		Hint: fmt.Sprintf("Drop a stream, or ask a superuser for ALTER ROLE %s SET max_streams = %d.",
			quote.Name(r.Name), s.Owned(role)+more)}
}

// checkNew returns an error if the name of a new stream is not free, or if its owner may not have another one.
func (s *Snapshot) checkNew(op string, c *StreamCreated) Outcome {
	if d, ok := s.Find(c.ref()); ok {
		return Outcome{Desc: d, Err: c.ref().ErrorOf(op, api.KindExists)}
	}
	return Outcome{Err: cmp.Or(s.checkReserved(op, c.ref(), 0), s.checkQuota(c.owner(), 1))}
}

// checkTransfers returns an error if a change gives a role more streams than it may own.
func (s *Snapshot) checkTransfers(c *rights.Change) error {
	gains := make(map[rights.OID]int)
	for _, to := range c.Streams {
		for _, id := range to.Streams {
			if d, ok := s.byID.Get(id); ok {
				gains[to.Owner]++
				gains[d.Access.Owner]--
			}
		}
	}
	for _, to := range c.Streams { // in the entry's order, so that all nodes find the same error
		if err := s.checkQuota(to.Owner, gains[to.Owner]); err != nil {
			return err
		}
	}
	return nil
}
