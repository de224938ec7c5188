package relay

import (
	"context"
	"net"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/socket"
)

// dial connects to a node of another cluster as a client would. If this node has certificates, it requires TLS there
// too. The other node authenticates the client, and this node must not offer a way around that.
func (p *Proxy) dial(ctx context.Context, addr string) (*socket.Conn, error) {
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	progress.Report(ctx)
	conn := socket.New(tcp)
	if p.cfg.Certificates == nil {
		return conn, nil
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	err = login.RequestTLS(conn, p.cfg.Certificates.Current())
	if err == login.ErrNoTLS && p.cfg.AcceptInsecure {
		err = nil
	}
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	progress.Report(ctx)
	return conn, nil
}
