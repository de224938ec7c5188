package lifecycle

import (
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/pgfront/wire"
)

// ProgressSignal tells WALLE's Go client that its statement is waiting for a bulk transfer between nodes. That client
// abandons a node that is silent for a few seconds, and on the next node the transfer would start over. The signal is
// a ParameterStatus message. Any message counts as a sign of life, and all releases of the client ignore unknown
// parameters.
type ProgressSignal struct {
	notify func(messages []byte) // sends messages at once; nil unless the client is WALLE's Go client

	mu   sync.Mutex // guards sent
	sent time.Time
}

const (
	progressStatus = "walle.progress"
	progressEvery  = 50 * time.Millisecond
)

// Send sends the signal, unless it has just been sent. Any goroutine may call it.
func (p *ProgressSignal) Send() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.notify == nil || time.Since(p.sent) < progressEvery {
		return
	}
	p.sent = time.Now()
	var message wire.Buffer
	message.Send(&pgproto3.ParameterStatus{Name: progressStatus})
	p.notify(message.Bytes())
}

// Recent reports whether a transfer seems to be under way.
func (p *ProgressSignal) Recent() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.sent) < time.Second
}
