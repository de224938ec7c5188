package client

import (
	"context"
	"net"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

// SnapshotStall is how long a snapshot that writes nothing holds up others.
const SnapshotStall = snapshotStall

// WrapSockets makes the client use wrap's result for each new socket.
func (c *Client) WrapSockets(wrap func(net.Conn) net.Conn) {
	for _, host := range c.hosts {
		dial := host.DialFunc
		host.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			socket, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return wrap(socket), nil
		}
	}
}

// Token lets a test act as one of the claim's own connections.
func (c *Claim) Token() string { return c.candidate.token }

// AwaitEntry is what Sync does once it knows the tail.
func (r *Replica) AwaitEntry(ctx context.Context, entry int64) error {
	return r.machine.await(ctx, entry)
}

// Fetch is what a partition does when it is notified of an entry, without applying the result.
func (r *Replica) Fetch(ctx context.Context, entry int64) error {
	_, err := r.driver.(*partition).fetch(ctx, r.machine.position(), entry)
	return err
}

// NoteFullDisk is what a leader does when an append finds no space.
func (r *Replica) NoteFullDisk() {
	r.reign.Load().noteAppend(&pgconn.PgError{Code: codeDiskFull})
}

// WaitsForSnapshot reports whether a snapshot has held up a hand-over.
func (ps *Partitions) WaitsForSnapshot() bool {
	return slices.ContainsFunc(ps.list(), func(p *partition) bool {
		g := p.reign.Load()
		return g != nil && g.schedule.gapUntil.Load() != 0
	})
}

// CommandsAfter is what a leader counts towards its next snapshot, after a restart.
func (r *Replica) CommandsAfter(ctx context.Context, entry int64) (int64, error) {
	return r.commandsAfter(ctx, entry)
}

// LoadLast is what a replica does when it has found its next entry trimmed.
func (r *Replica) LoadLast(ctx context.Context) error {
	_, err := r.loadLast(ctx, func(mark) bool { return true })
	return err
}

// IsNeeded reports whether another instance has asked to keep the log.
func (r *Replica) IsNeeded() bool { return len(r.peers.needsWithin(r.stream, 1, forever)) > 0 }
