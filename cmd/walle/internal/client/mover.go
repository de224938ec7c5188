package client

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/jackc/pgx/v5"
)

// Mover is a session that moves to another node when its own cannot serve it. Only one goroutine may use it.
type Mover struct {
	*pgx.Conn // changes with each move

	cfg  *pgx.ConnConfig
	warn func(string)
}

// NewMover opens the first session. If the function warn is not nil, the Mover calls it at each move.
func NewMover(ctx context.Context, cfg *pgx.ConnConfig, warn func(string)) (*Mover, error) {
	conn, err := Connect(ctx, cfg)
	return &Mover{Conn: conn, cfg: cfg, warn: warn}, err
}

// End closes the present session, even if ctx has ended.
func (m *Mover) End(ctx context.Context) { _ = m.Close(context.WithoutCancel(ctx)) }

// maxRepeats limits how often Do calls work again after SerializationFailure.
const maxRepeats = 3

// Do calls work, and retries after the two errors which guarantee that a statement had no effect. After
// SerializationFailure it retries in the same session, and after CannotConnectNow once on each other node. So work must
// not rely on the state of its session, and everything before its last statement must be safe to repeat.
func (m *Mover) Do(ctx context.Context, work func() error) error {
	others := m.cfg
	for repeats := 0; ; {
		err := work()
		switch code := Code(err); {
		case code == SerializationFailure && repeats < maxRepeats:
			repeats++
		case code == CannotConnectNow:
			others = skipping(others, m.PgConn().Conn().RemoteAddr())
			next, failure := Connect(ctx, others)
			if failure != nil {
				return err
			}
			if m.warn != nil {
				m.warn(fmt.Sprint("moving to another node: ", err))
			}
			m.End(ctx)
			m.Conn = next
		default:
			return err
		}
	}
}

// skipping returns a copy of cfg that does not log in at the given address. It compares the connection's remote
// address rather than the host name, because one name may stand for several nodes, and several names for one node.
func skipping(cfg *pgx.ConnConfig, skipped net.Addr) *pgx.ConnConfig {
	dial := cfg.DialFunc
	cfg = cfg.Copy()
	cfg.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil && conn.RemoteAddr().String() == skipped.String() {
			return nil, errors.Join(errors.New("the node could not serve this command"), conn.Close())
		}
		return conn, err
	}
	return cfg
}
