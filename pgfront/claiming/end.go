package claiming

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A session is not a program: a pool closes, resets and shares sessions without asking their clients.
//
//  1. Program A renews a lease of 30 s. Its connection to the pool breaks, so it relies on valid_ms.
//  2. The pool sends DISCARD ALL, to prepare the session for its next client.
//  3. If that released the claim, B would lead at once, beside A.
//
// So if a program relies on its lease (Claim.IsCounted), only RELEASE ends that lease early. When such a claim ends in
// any other way, it is detached: the session loses it, and its lease is left to expire. A claim that is not counted has
// promised its program no time, so it is released with its session.

// Release is RELEASE.
func (s *Set[C]) Release(ctx context.Context, desc state.Desc) error {
	held, err := s.Find(ctx, desc)
	if err != nil {
		return err
	}
	s.remove(held.base(), Released)
	return held.base().release(ctx)
}

// ErrInUse refuses a CLAIM of a stream that the session already holds. If a pool shares the session, the two claims
// may come from different programs, and the appends of both would be accepted.
var ErrInUse = errors.New("the session already holds the stream")

// MakeWay ends the session's current claim of a stream, before the session claims the stream again. If the new claim is
// a later attempt with the same token, the new claim need not wait for the old lease. The old lease is then left
// running, so that no other client can take the stream in between. Any other CLAIM needs FORCE to replace a claim that
// is in use.
func (s *Set[C]) MakeWay(ctx context.Context, desc state.Desc, mode engine.Mode, next replication.Attempt) error {
	held, ok := s.byStream[desc.ID]
	if !ok {
		return nil
	}
	c := held.base()
	switch {
	case !next.SharesSecret(c.Attempt()):
		if mode != engine.Force && c.isInUse() {
			return ErrInUse
		}
		return s.leave(ctx, c, Replaced)
	case next.Role != c.Attempt().Role:
		if c.Err() == nil {
			return &engine.Error{Op: "claim", Stream: desc.ID, Kind: engine.KindForeignToken}
		}
	case !next.Succeeds(c.Attempt()):
		return &engine.Error{Op: "claim", Stream: desc.ID, Kind: engine.KindStale, Attempt: c.Attempt().Number}
	}
	s.remove(c, Replaced)
	return c.drop(ctx)
}

// Reset ends all claims, and stops at the first error. It is called when a pool resets the session.
func (s *Set[C]) Reset(ctx context.Context) error {
	for _, c := range s.sorted() {
		if err := s.leave(ctx, c, Removed); err != nil {
			return err
		}
	}
	return nil
}

// Close ends all claims when the session ends. Unless the client has terminated the session, the leases are left to
// expire. A client whose connection broke may still believe that it holds its claims. So may the client of a node
// that shuts down, until it reads from the connection.
func (s *Set[C]) Close(ctx context.Context, terminated bool) {
	var ending sync.WaitGroup
	for _, c := range s.sorted() {
		ending.Go(func() { // after an error, the claim is dropped all the same
			switch {
			case !terminated:
				c.Drop()
			case c.IsCounted() && !c.closesToRelease:
				_ = s.detach(ctx, c)
			default:
				_ = c.release(ctx)
			}
		})
	}
	ending.Wait()
}

// leave ends a claim for a reason other than RELEASE, while the session continues.
func (s *Set[C]) leave(ctx context.Context, c *Claim, how Exit) error {
	s.remove(c, how)
	switch {
	case c.Err() != nil:
		return nil
	case !c.IsCounted():
		return c.release(ctx)
	}
	s.session.WarnDetached(c)
	return s.detach(ctx, c)
}

// detach ends a claim once its appends are answered, and lets its lease run out.
func (s *Set[C]) detach(ctx context.Context, c *Claim) error {
	if err := s.session.AwaitAppends(ctx); err != nil {
		c.Drop()
		return err
	}
	return c.drop(ctx)
}

// sorted lists the claims in a fixed order, so that simulator runs are reproducible.
func (s *Set[C]) sorted() (list []*Claim) {
	for _, id := range slices.Sorted(maps.Keys(s.byStream)) {
		list = append(list, s.byStream[id].base())
	}
	return list
}
