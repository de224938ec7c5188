package client

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// workPool holds the connections of one call of Work. RECEIVE, the results and the renewals each get their own
// connection if the cluster admits that many, and otherwise they take turns. So a worker that was able to receive
// an entry is also able to report on it.
type workPool struct {
	client   *Client
	consumer stream
	settings []string // applied to each session

	ctx     context.Context // its end interrupts all statements
	cancel  context.CancelFunc
	running sync.WaitGroup // supply, and the reporters

	// The cluster counts each session that runs RECEIVE as a worker, so only one connection is used for that. Idle
	// connections wait in channels, which serve their waiters in order.
	idleReceiver, idleSpares chan *conn

	mu       sync.Mutex // guards receiver, and is held while a connection becomes idle
	receiver *conn      // if it is nil, no connection is idle

	open, waiting atomic.Int32
	changed       event // the field open has decreased, or the field waiting has increased
}

const (
	workConnections = 3
	reopenPause     = 10 * time.Second // after a further connection has failed to open
)

// startPool returns a pool that calls fail if it has no connection, and the cluster refuses the login.
func (w *worker) startPool(fail func(error)) *workPool {
	p := &workPool{client: w.client, consumer: w.consumer}
	p.idleReceiver, p.idleSpares = make(chan *conn, 1), make(chan *conn, workConnections)
	// A full PgBouncer accepts the login, but delays the first statement. So always run at least one SET, which
	// shows that the connection is usable.
	p.settings = []string{"DateStyle = 'ISO'"}
	if w.opts.Text {
		p.settings = append(p.settings, "bytea_output = 'hex'")
	}
	if name := w.opts.Name; name != "" {
		p.settings = append(p.settings, "application_name = '"+strings.ReplaceAll(validText(name), "'", "''")+"'")
	}
	p.ctx, p.cancel = context.WithCancel(w.client.ctx)
	p.running.Go(func() { fail(p.supply()) })
	return p
}

// supply opens connections while statements wait for one.
func (p *workPool) supply() (err error) {
	needed := func() bool {
		return int(p.waiting.Load()) > len(p.idleReceiver)+len(p.idleSpares) && p.open.Load() < workConnections
	}
	for err == nil {
		if err = p.changed.await(p.ctx, needed); err == nil {
			err = p.client.retry(p.ctx, p.consumer, p.grow)
		}
	}
	return err
}

// grow adds a connection. It fails only if the pool has none.
func (p *workPool) grow() error {
	conn, err := p.connect()
	if err == nil {
		p.open.Add(1)
		p.release(conn)
		return nil
	}
	open := p.open.Load()
	if open == 0 || p.ctx.Err() != nil {
		return err
	}
	p.client.log().Warn("walle: the worker is slower, because it cannot open another connection",
		"consumer", string(p.consumer), "connections", open, "error", err)
	pause, cancel := context.WithTimeout(p.ctx, reopenPause)
	defer cancel()
	_ = p.changed.await(pause, func() bool { return p.open.Load() < open })
	return nil
}

func (p *workPool) connect() (*conn, error) {
	conn, err := p.client.acquire(p.ctx)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(p.ctx, conn.close)()
	for _, s := range p.settings {
		if _, err := conn.query("SET " + s); err != nil {
			conn.close()
			return nil, err
		}
	}
	return conn, nil
}

// receive runs f on the connection for RECEIVE. The end of ctx does not interrupt f.
func (p *workPool) receive(ctx context.Context, f func(*conn) error) error { return p.run(ctx, nil, f) }

// report runs f on any connection.
func (p *workPool) report(f func(*conn) error) error { return p.run(p.ctx, p.idleSpares, f) }

// run repeats f until its error is not temporary. A worker also waits for disk space and memory.
func (p *workPool) run(ctx context.Context, spares <-chan *conn, f func(*conn) error) error {
	return p.client.retry(ctx, p.consumer, func() error {
		conn, err := p.acquire(ctx, spares)
		if err != nil {
			return err
		}
		defer p.release(conn)
		defer context.AfterFunc(p.ctx, conn.close)()
		if err = f(conn); hasCode(err, codeDiskFull, codeNoMemory) {
			return conn.fail(err)
		}
		return err
	})
}

func (p *workPool) acquire(ctx context.Context, spares <-chan *conn) (conn *conn, err error) {
	select {
	case conn = <-spares:
		return conn, nil
	default:
	}
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	p.changed.notify()
	select {
	case conn = <-spares:
	case conn = <-p.idleReceiver:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	return conn, err
}

func (p *workPool) release(conn *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case conn.closed.Load():
		p.forgetLocked(conn)
		p.closeIdleLocked() // if the node is frozen, each of them would take a second to notice
	case p.receiver == nil || p.receiver == conn:
		p.receiver = conn
		p.idleReceiver <- conn
	default:
		p.idleSpares <- conn
	}
}

func (p *workPool) forgetLocked(conn *conn) {
	if conn == p.receiver {
		p.receiver = nil
	}
	p.open.Add(-1)
	p.changed.notify()
}

func (p *workPool) closeIdleLocked() {
	for {
		var conn *conn
		select {
		case conn = <-p.idleReceiver:
		case conn = <-p.idleSpares:
		default:
			return
		}
		conn.terminate()
		p.forgetLocked(conn)
	}
}

// close interrupts the statements, and waits for the goroutines that use the pool.
func (p *workPool) close() {
	p.cancel()
	p.running.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeIdleLocked()
}
