package client

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// With target_session_attrs, a command must prefer a node that works, fall back on one that is cut off, and never accept
// a drained one.
func TestCutOffNodeIsLastChoice(t *testing.T) {
	withoutVariables(t)
	for hosts, want := range map[string]string{"cut,well": "well:1", "drained,cut": "cut:1", "drained": ""} {
		cfg := fakeNodes(t, "port=1 host="+hosts)
		cfg.DialFunc = func(_ context.Context, _, address string) (net.Conn, error) {
			near, far := net.Pipe()
			go greetAs(far, address)
			return near, nil
		}
		cfg.ValidateConnect = func(_ context.Context, conn *pgconn.PgConn) error {
			if conn.ParameterStatus("node") != "well:1" {
				return pgconn.ErrReadOnlyConnection
			}
			return nil
		}
		got := ""
		conn, err := Connect(t.Context(), cfg)
		if err == nil {
			got = conn.PgConn().ParameterStatus("node")
			conn.Close(t.Context())
		}
		if got != want {
			t.Errorf("of %s, the command chooses %q (%v), want %q", hosts, got, err, want)
		}
	}
}

func greetAs(conn net.Conn, node string) {
	backend := pgproto3.NewBackend(conn, conn)
	_, _ = backend.ReceiveStartupMessage()
	backend.Send(&pgproto3.AuthenticationOk{})
	backend.Send(&pgproto3.ParameterStatus{Name: "node", Value: node})
	if value, ok := map[string]string{"well:1": "off", "drained:1": "on"}[node]; ok {
		backend.Send(&pgproto3.ParameterStatus{Name: "in_hot_standby", Value: value})
	}
	backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	_ = backend.Flush()
	_, _ = io.Copy(io.Discard, conn)
}
