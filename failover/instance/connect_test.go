package instance

import (
	"net"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// The variables for the connection to WALLE must not keep the supervisor out of PostgreSQL.
func TestConnectIgnoresVariables(t *testing.T) {
	for name, value := range map[string]string{
		"PGREQUIREAUTH": "scram-sha-256", "PGCHANNELBINDING": "require", "PGTARGETSESSIONATTRS": "read-write",
		"PGSSLMODE": "require", "PGSSLCERTMODE": "require", "PGSSLNEGOTIATION": "direct", "PGMINPROTOCOLVERSION": "3.2",
	} {
		t.Setenv(name, value)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			trustWithoutTLS(conn)
		}
	}()
	in := &Instance{Config: Config{Superuser: "postgres", Password: func() string { return "" }}}
	conn, err := in.ConnectTo(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close(t.Context())
}

// trustWithoutTLS admits a client of protocol 3.0, and waits for its next message.
func trustWithoutTLS(conn net.Conn) {
	defer conn.Close()
	backend := pgproto3.NewBackend(conn, conn)
	first, _ := backend.ReceiveStartupMessage()
	if startup, ok := first.(*pgproto3.StartupMessage); !ok || startup.ProtocolVersion != pgproto3.ProtocolVersion30 {
		_, _ = conn.Write([]byte{'N'})
		return
	}
	backend.Send(&pgproto3.AuthenticationOk{})
	backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	if backend.Flush() == nil {
		_, _ = backend.Receive()
	}
}
