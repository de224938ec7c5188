package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
)

// move claims the stream again, in a new session, and settles the appends that are in doubt.
func (c *Claim) move(conn *conn) error {
	defer context.AfterFunc(c.life, conn.close)()
	c.watch(conn, 2) // a claim takes several steps, and a further move would begin them again
	g, err := c.candidate.reclaim(conn)
	switch {
	case hasCode(err, codeHeld):
		err = c.held(conn, err)
	case err != nil:
	case g.identity != c.identity:
		conn.terminate()
		err = c.stream.replaced()
	case now() >= c.leaseEnd(): // another program may have led meanwhile
		err = errExpired
	default:
		c.renewed(g.renewal)
		err = c.reconcile(g)
	}
	if err != nil {
		conn.close()
	}
	return err
}

// reclaim is like claim, but for a move, which must finish before the lease ends. To save time, the CLAIM is its only
// statement that waits for other nodes. It still has to learn which stream it has claimed: a name can pass to
// another stream, and the CLAIM's result has no stream id. So it looks the name up in the node's local catalog before
// and after the CLAIM, and fails if the two answers differ.
func (c *candidate) reclaim(conn *conn) (*grant, error) {
	if err := conn.declare(c.opts.Service); err != nil {
		return nil, err
	}
	asked, alone := now(), !conn.isShared()
	if alone { // a slow CLAIM is no reason to start over elsewhere; the scout decides that
		conn.send("SET lock_timeout = 0")
	}
	c.stream.sendLocalIdentify(conn)
	c.sendClaim(conn, "NOWAIT")
	c.stream.sendLocalIdentify(conn)
	if alone {
		if _, _, err := conn.rows(); err != nil {
			return nil, err
		}
	}
	before, err := conn.receiveIdentity()
	if err != nil {
		return nil, err
	}
	g, refusal := conn.receiveGrant()
	after, err := conn.receiveIdentity()
	if err := cmp.Or(refusal, err); err != nil {
		return nil, err
	}
	if before != after || after == (identity{}) {
		return nil, temporaryError{errors.New("the name has changed its meaning during the claim")}
	}
	g.identity, g.asked = after, asked
	return g, nil
}

// held returns the error for a move that has found the stream claimed by another program. The error is usually
// temporary, because the other claim may still fail; if it does not, this claim's lease runs out. But if the name
// has passed to another stream, the other program already leads, and the error is final.
func (c *Claim) held(conn *conn, refusal error) error {
	if now, err := c.stream.identify(conn); err == nil && now != c.identity {
		return c.stream.replaced()
	}
	return conn.fail(refusal)
}

// reconcile settles the appends that were unanswered when the old connection failed. Those up to the new claim's
// tail are committed. The rest never will be, so they are queued again.
//
// The lease already implies that no other writer has appended, but leases depend on clocks, and the outcome of an
// append must not. So reconcile reads the new entries, and checks that they are this claim's.
func (c *Claim) reconcile(g *grant) error {
	if g.tail < c.Tail() {
		return c.stream.diverged("it ends at entry %d, but entry %d was acknowledged", g.tail, c.Tail())
	}
	if g.tail > c.Tail() {
		sql := fmt.Sprintf("SELECT * FROM %s WHERE entry_id BETWEEN %d AND %d", c.stream.sql(), c.Tail()+1, g.tail)
		defer c.passTransfer(g.conn, c.backlog.Load())()
		matched := 0 // how many entries of the oldest append have matched
		err := g.conn.scan(sql, func(e Entry) error {
			if len(c.inDoubt) == 0 || !c.isOwn(e, c.inDoubt[0], matched) {
				return fmt.Errorf("another writer has appended entry %d", e.Entry)
			}
			matched++
			if matched == c.inDoubt[0].entries() {
				c.commit(c.inDoubt[0], e.Term, e.Time)
				c.inDoubt, matched = c.inDoubt[1:], 0
			}
			return nil
		})
		if err != nil {
			return err
		}
		if c.Tail() != g.tail {
			return fmt.Errorf("entries %d to %d are not those that were sent", c.Tail()+1, g.tail)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unsent, c.inDoubt, c.lastTerm = append(c.inDoubt, c.unsent...), nil, g.term
	return nil
}

// isOwn reports whether e is the i-th entry of p. A term has only one writer, so an entry of a term that this
// claim is known to have had is its own. The claim's term may also have risen unnoticed, and then the data must
// match. Rows cannot be compared that way, because the node normalizes their values.
func (c *Claim) isOwn(e Entry, p *Pending, i int) bool {
	return e.Term <= c.lastTerm || p.columns == nil && bytes.Equal(e.Data, p.values[i])
}
