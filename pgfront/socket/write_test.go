package socket

import (
	"crypto/tls"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/query/pgerror"
)

// securePair returns both ends of a connection with TLS.
func securePair(t *testing.T) (*Conn, *tls.Conn) {
	ca := certstest.New(t)
	ca.Add(certs.Node, "n1")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	reader := tls.Client(client, &tls.Config{InsecureSkipVerify: true})
	shaken := make(chan error, 1)
	go func() { shaken <- reader.Handshake() }()
	server := New(conn)
	if err := server.AcceptTLS(ca.Open("n1").Current().ServerConfig(), nil, func() {}); err != nil {
		t.Fatal(err)
	}
	if err := <-shaken; err != nil {
		t.Fatal(err)
	}
	return server, reader
}

// TestSlowTLS: a client that does not read what it follows is disconnected, with TLS too.
func TestSlowTLS(t *testing.T) {
	server, _ := securePair(t)
	start := time.Now()
	_, err := WriteWithin(server, make([]byte, 64<<20), 100*time.Millisecond)
	if _, slow := err.(*pgerror.Error); !slow || time.Since(start) > 10*time.Second {
		t.Errorf("%v after %v", err, time.Since(start))
	}
}

// TestAnswerExtendsWrite: a write outlasts its timeout if the client has answered meanwhile, but only once.
func TestAnswerExtendsWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		server, start := New(ours), time.Now()
		time.AfterFunc(time.Second, server.NoteAnswer)
		if _, err := WriteWithin(server, []byte("unread"), time.Minute); err == nil || time.Since(start) != 2*time.Minute {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}
