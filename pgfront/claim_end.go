package pgfront

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/replication"
)

// A session is not a program: a pool closes, resets and shares sessions without asking their clients.
//
//  1. Program A renews a lease of 30 s. Its connection to the pool breaks, so it goes by valid_ms.
//  2. The pool sends DISCARD ALL, to prepare the session for its next client.
//  3. If that released the claim, B would lead at once, beside A.
//
// So a claim whose program counts its lease ends early only by RELEASE. Otherwise it is detached: the session loses it,
// and its lease runs out.

// isSpent reports whether the client was told to claim again. Only that CLAIM shows that it has given up the lease: until
// then it may go by valid_ms.
func (c *claim) isSpent() bool { return c.mustReclaim.Load() || c.capped.Load() != nil }

// leave ends the session's claim of a stream, if there is one, for another reason than RELEASE. If it detaches the
// claim, it tells the client, with the hint.
func (cs *claims) leave(ctx context.Context, stream replication.StreamID, hint string) error {
	c := cs.byStream[stream]
	cs.remove(stream)
	switch {
	case c == nil || c.Err() != nil:
		return nil
	case !c.counted:
		return ended(ctx, c.Release(ctx))
	}
	cs.notice("WARNING", warnDetached(c, hint))
	return ended(ctx, cs.detach(ctx, c))
}

// detach ends a claim once its appends are answered, and lets its lease run out.
func (cs *claims) detach(ctx context.Context, c *claim) error {
	err := cs.waits.box.AwaitAppends(ctx)
	c.Drop()
	if err != nil {
		return err
	}
	return await(ctx, c.Lost()) // or its successor would fence it, and the client would be told of a loss
}

func warnDetached(c *claim, hint string) *pgerror.Error {
	noun, name := cluster.Noun(*c.desc()), c.desc().Name
	return pgerror.Newf(pgerrcode.Warning, "%s \"%s\" was not released, but this session no longer holds it", noun, name).
		WithDetail("The program that claimed it may still rely on its lease, which runs for up to %v more.", c.Lease()).
		WithHint("To free it at once, use RELEASE %s %s first.%s", strings.ToUpper(noun), quote.Name(name), hint)
}

// leaveAll ends all claims, up to the first that fails. It is for a pool's reset of the session.
func (cs *claims) leaveAll(ctx context.Context) error {
	for id := range cs.byStream {
		if err := cs.leave(ctx, id, ""); err != nil {
			return err
		}
	}
	return nil
}

// makeWay ends the session's claim of a stream before its next one. A later attempt does not wait for the lease, so the
// lease stays and keeps rivals away.
func (cs *claims) makeWay(ctx context.Context, desc state.Desc, next replication.Attempt) error {
	c := cs.byStream[desc.ID]
	switch {
	case c == nil:
		return nil
	case !next.SharesSecret(c.Attempt()):
		if c.Err() == nil && c.Valid() > 0 && !c.isSpent() {
			if err := cs.hazards.Check(hazard.ReplacedClaim, errReplaced(desc)); err != nil {
				return err
			}
		}
		c.replaced.Store(true)
		c.counted = c.counted && !c.isSpent()
		return cs.leave(ctx, desc.ID, " If another client has claimed it, a pool shares this session: use session mode.")
	case next.Role != c.Attempt().Role:
		if c.Err() == nil {
			return &engine.Error{Op: "claim", Stream: desc.ID, Kind: engine.KindForeignToken}
		}
	case !next.Succeeds(c.Attempt()):
		return &engine.Error{Op: "claim", Stream: desc.ID, Kind: engine.KindStale, Attempt: c.Attempt().Number}
	}
	cs.remove(desc.ID)
	c.replaced.Store(true)
	c.Drop()
	return await(ctx, c.Lost()) // as in detach
}

func errReplaced(desc state.Desc) *pgerror.Error {
	noun := cluster.Noun(desc)
	return pgerror.Newf(pgerrcode.Warning, "this session already holds %s \"%s\"", noun, desc.Name).
		WithDetail("A new claim replaces that one. If a pool shares the session, two clients then use the same claim.").
		WithHint("Claim on a connection of your own. For a new term, use RELEASE %s %s first.",
			strings.ToUpper(noun), quote.Name(desc.Name))
}

// errUnguardedLease is for the RENEW of a claim that the node renews anyway: only its valid_ms is of any use.
var errUnguardedLease = pgerror.Newf(pgerrcode.Warning, "this claim can end before its valid_ms").
	WithDetail("It is released at once if a pool closes or resets the session, and another program may then lead.").
	WithHint("To rely on valid_ms, claim WITH (renew = 'client'). Otherwise the claim needs no RENEW.")

// await waits until done is closed.
func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// close ends all claims with the session. Without a Terminate their leases run out: a client whose connection broke may
// still believe in its claims, and so may a client of a node that shuts down until it reads from the connection.
func (cs *claims) close(terminated bool, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var ending sync.WaitGroup
	for _, c := range cs.byStream {
		ending.Go(func() {
			switch {
			case !terminated:
				c.Drop()
			case c.counted && !c.releasedAtClose:
				_ = cs.detach(ctx, c) // it is dropped in any case
			case c.Release(ctx) != nil:
				c.Drop()
			}
		})
	}
	ending.Wait()
}

// shutdownError is errShutdown, with how long the leases on the session's streams still run.
func (cs *claims) shutdownError() *pgerror.Error {
	var kept []string
	for _, c := range cs.byStream {
		if c.Err() == nil {
			kept = append(kept, fmt.Sprintf("The lease on %s \"%s\" runs for up to %v more.",
				cluster.Noun(*c.desc()), c.desc().Name, c.Lease()))
		}
	}
	if len(kept) == 0 {
		return errShutdown
	}
	slices.Sort(kept)
	told := *errShutdown
	told.Detail = strings.Join(kept, " ")
	told.Hint = "Connect to another node, and claim again: CLAIM waits until the lease has run out, " +
		"unless it has the same token."
	return &told
}
