package streams

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// run adds the sessions of this package's clients to a campaign.
type run struct{ *campaign.Run }

// These constants say how long clients wait. The time to recover from a fault always includes the lease.
const (
	lease    = 2 * time.Second
	patience = 1500 * time.Millisecond // how long to wait for an answer before trying another node
)

// Session settings of the clients. A standby waits in CLAIM without a limit.
var (
	settings = map[string]string{"append_timeout": "1s", "read_consistency": "linearizable", "lock_timeout": "2s"}
	standby  = map[string]string{"append_timeout": "1s", "read_consistency": "linearizable", "lock_timeout": "0"}
)

// open connects a client to a node.
func (r run) open(ctx context.Context, n *rig.Node, settings map[string]string) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	conn, err := r.Site.Connect(ctx, n.URL(), settings)
	if err != nil && ctx.Err() == nil {
		r.Refused("connect", err)
	}
	return conn, err
}

// openAt is like open, for a client that stays with one machine. It waits while that machine has no node.
func (r run) openAt(ctx context.Context, n *rig.Node, settings map[string]string) (*pgx.Conn, error) {
	for !n.IsMember() && backoff.Sleep(ctx, 200*time.Millisecond) {
	}
	return r.open(ctx, n, settings)
}

func (r run) anyNode(random *rand.Rand) *rig.Node {
	members := r.Cluster.Near()
	return members[random.IntN(len(members))]
}

// force returns the mode for a claim that wants to take its stream over. That is WAIT if the clients stay in a home
// region, because FORCE needs the catalog, which the region may not reach.
func (r run) force() string {
	if r.Nodes.Home != "" {
		return "WAIT"
	}
	return "FORCE"
}

// together pauses a client until the next multiple of an interval, which is Config.Pace multiplied by the given
// number. All clients that use it wake at once, and race with each other.
func (r run) together(ctx context.Context, paces int) bool {
	period := time.Duration(paces) * r.Pace
	return backoff.Sleep(ctx, period-r.Now()%period)
}

// insist repeats a step on a node until it succeeds. It is for the time before and after the faults.
func (r run) insist(ctx context.Context, n *rig.Node, do rig.Step) error {
	return r.Site.Await(ctx, n.URL(), rig.Exec("SET read_consistency = 'linearizable'"), do)
}

// limit breaks the connection unless stop is called within d. A context with a deadline would not work: pgx would then
// close the session cleanly, and the stream would be released at a time that its program does not know.
func limit(ctx context.Context, conn *pgx.Conn, d time.Duration) (_ context.Context, stop func()) {
	timer := time.AfterFunc(d, func() { drop(conn) })
	return context.WithoutCancel(ctx), func() { timer.Stop() }
}

// drop breaks a connection.
func drop(conn *pgx.Conn) { _ = conn.PgConn().Conn().Close() }
