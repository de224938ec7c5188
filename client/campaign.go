package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Options are those of Campaign, Replicate, ReplicatePartitions and Import. The zero value is valid.
type Options struct {
	// Name identifies this program to other programs while it leads. It could be the program's address, and is at most
	// 4 KiB long.
	Name string
	// Lease is how long the others wait for a leader that has crashed, from 100 ms to an hour. A leader that cannot
	// reach a majority for three quarters of this time stops leading. Zero is the stream's lease, by default 10 s.
	Lease time.Duration
	// Create creates the stream if it does not exist. A replica does so only for an empty state.
	Create bool
	// Service is the service to which the stream belongs, if it has that option: then only that service may claim
	// and trim it. Create sets the option, unless the cluster is too old for it.
	//
	// Campaign claims and trims as that service. With [AnyService], it may claim the stream of any service.
	// For Replicate, ReplicatePartitions and Import, the default is the name that you pass to them. They refuse an
	// empty stream of another service. Once a log has entries, those decide whether it is theirs.
	Service string

	// NoWait makes Campaign fail with ErrNotLeader if another program leads, and give up after it has tried each node
	// once. Replicate ignores it.
	NoWait bool

	// ReadOnly makes a replica follow and never lead. Campaign ignores it.
	ReadOnly bool
	// SnapshotBytes is the amount of commands after which a leading replica takes a snapshot or a checkpoint. If the last
	// snapshot was larger, its size counts instead. Zero is 64 MiB, and a negative value means never. Campaign ignores it.
	SnapshotBytes int64
	// KeepLog makes a leading replica keep commands for at least this long, together with the snapshot or checkpoint
	// before them, even on a full disk. Campaign ignores it.
	KeepLog time.Duration
	// CatchUpBytes limits the commands that the leader of a partition with checkpoints keeps for a live instance that is
	// fetching or behind. Zero is 16 times SnapshotBytes, and a negative value keeps none. Only ReplicatePartitions uses it.
	CatchUpBytes int64
	// Version is a label for this program's version, which [Partitions.Instances] shows. It has no other effect.
	Version string
}

// Campaign waits until this program is the stream's writer, which makes it the leader. Waiting programs lead in the order
// of their arrival. ctx limits only the wait: the claim lasts until it is lost or you resign. The role needs the privileges
// INSERT and SELECT.
func (c *Client) Campaign(ctx context.Context, name string, opts Options) (*Claim, error) {
	cand := &candidate{client: c, stream: stream(name), opts: opts, token: rand.Text()}
	if err := cand.stream.check(); err != nil {
		return nil, err
	}
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	var won *grant
	var columns []pgconn.FieldDescription
	tried := 0
	err := c.retry(ctx, cand.stream, func() (err error) {
		won, columns, err = cand.campaign(ctx)
		tried++
		if opts.NoWait && tried >= len(c.hosts) && isTemporary(err) && ctx.Err() == nil {
			return fmt.Errorf("no node can grant the claim: %v", err)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return cand.hold(won, columns)
}

// hold returns a Claim that keeps the grant alive.
func (c *candidate) hold(won *grant, columns []pgconn.FieldDescription) (*Claim, error) {
	claim := newClaim(c, won, columns)
	if err := c.client.spawn(func() { claim.run(won.conn) }); err != nil {
		claim.end(err)
		won.conn.terminate()
		return nil, err
	}
	return claim, nil
}

// candidate holds what all attempts to get and keep one claim have in common, above all the token. A CLAIM with
// the same token and a greater attempt number does not wait for the lease of an earlier attempt.
type candidate struct {
	client   *Client
	stream   stream // the name of the stream or, if consumes is set, of the consumer
	consumes bool
	opts     Options
	token    string
	attempt  int64
	route    *route // nil unless the claim is a partition's
}

// reconnect returns the connection for a move: the one that a scout has opened, or else a new one.
func (c *candidate) reconnect(ctx context.Context, scouted *conn) (*conn, error) {
	switch {
	case scouted != nil && c.route != nil:
		c.route.use(scouted)
		return scouted, nil
	case scouted != nil:
		return scouted, nil
	case c.route != nil:
		return c.route.connect(ctx, c.route.isInHurry())
	}
	return c.client.connect(ctx)
}

// noteStep records how long the members have taken to answer.
func (c *candidate) noteStep(took time.Duration) {
	if c.route != nil {
		c.route.pool.steps.note(took)
	}
}

// object returns the target of CLAIM, RENEW and ACK, such as STREAM "jobs".
func (c *candidate) object() string {
	if c.consumes {
		return "CONSUMER " + c.stream.sql()
	}
	return "STREAM " + c.stream.sql()
}

// grant is a claim that a node has granted to a session.
type grant struct {
	conn     *conn
	identity identity
	term     int64
	tail     int64
	lease    time.Duration
	row      [][]byte // the row that its CLAIM or RENEW returned
	renewal
}

// renewal is the result of a RENEW.
type renewal struct {
	asked time.Duration // a time just before the statement was sent, by now()
	valid time.Duration // how long the lease lasts after asked
}

// The columns of CLAIM and RENEW.
const (
	streamColumn   = 0
	termColumn     = 1
	tailColumn     = 3
	leaseColumn    = 4
	validColumn    = 5
	nextColumn     = 6 // only for a consumer
	streamIDColumn = 7
)

func milliseconds(value []byte) time.Duration { return time.Duration(bigint(value)) * time.Millisecond }

// campaign waits for the claim on one node.
func (c *candidate) campaign(ctx context.Context) (g *grant, columns []pgconn.FieldDescription, err error) {
	conn, err := c.client.connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	// Nothing relies on the claim yet, so it is released if it is granted just as ctx ends.
	stop := context.AfterFunc(ctx, conn.terminate)
	if c.opts.Create {
		err = c.stream.create(conn, c.opts.Service)
	}
	if err == nil {
		g, err = c.wait(conn)
	}
	if err == nil {
		columns, err = c.stream.columns(conn)
	}
	if !stop() {
		return nil, nil, temporaryError{ctx.Err()}
	}
	if err != nil {
		conn.terminate()
	}
	return g, columns, err
}

// wait waits for the claim, alternating between CLAIM NOWAIT and CLAIM WAIT. A waiting CLAIM ends at lock_timeout
// whether or not the node can reach a majority, and only NOWAIT tells the two cases apart. The session keeps its
// place among the waiting claims meanwhile.
func (c *candidate) wait(conn *conn) (*grant, error) {
	for waited := false; ; waited = true {
		g, err := c.claim(conn, "NOWAIT")
		if hasCode(err, codeHeld) && c.opts.NoWait {
			return nil, fmt.Errorf("%w: %w", ErrNotLeader, err)
		}
		if hasCode(err, codeHeld) {
			g, err = c.claim(conn, "WAIT")
		}
		if !hasCode(err, codeHeld) {
			return g, interruptedIf(waited, err)
		}
	}
}

// sendClaim buffers the next attempt.
func (c *candidate) sendClaim(conn *conn, mode string) {
	c.attempt++
	options, args := "renew = 'client', token = $1, attempt = $2, writer = $3", []any{c.token, c.attempt, c.opts.Name}
	if c.opts.Lease != 0 {
		options, args = options+", lease = $4", append(args, fmt.Sprintf("%dms", c.opts.Lease.Milliseconds()))
	}
	conn.send(fmt.Sprintf("CLAIM %s %s WITH (%s)", c.object(), mode, options), args...)
}

// receiveGrant returns the result of sendClaim. The caller must fill in the grant's identity and asked.
func (c *conn) receiveGrant() (*grant, error) {
	_, rows, err := c.rows()
	if hasCode(err, codeStale) {
		return nil, temporaryError{err}
	}
	if err != nil {
		return nil, err
	}
	row := rows[0]
	return &grant{
		conn: c, row: row, term: bigint(row[termColumn]), tail: bigint(row[tailColumn]),
		lease: milliseconds(row[leaseColumn]), renewal: renewal{valid: milliseconds(row[validColumn])},
	}, nil
}

// claim makes one attempt.
func (c *candidate) claim(conn *conn, mode string) (*grant, error) {
	if err := conn.declare(c.opts.Service); err != nil {
		return nil, err
	}
	c.sendClaim(conn, mode)
	g, err := conn.receiveGrant()
	if err != nil {
		return nil, err
	}
	name := c.stream
	if c.consumes {
		name = stream(g.row[streamColumn])
	}
	if g.identity, err = name.identify(conn); err != nil {
		return nil, err
	}
	// The next request confirms that the name still refers to the claimed stream. It also yields a fresh valid_ms,
	// because the wait for the claim has used up the earlier one.
	g.asked = now()
	renewed, err := conn.query("RENEW " + c.object())
	if hasCode(err, codeFenced, codeNotClaimed) {
		return nil, temporaryError{err}
	}
	if err != nil {
		return nil, err
	}
	g.row = renewed.row
	if g.valid = milliseconds(renewed.row[validColumn]); now() >= g.asked+g.valid {
		return nil, conn.fail(errors.New("its answer took longer than the lease"))
	}
	return g, nil
}
