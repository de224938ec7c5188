package session

import (
	"testing"
	"time"

	"github.com/walle-log/walle/pgfront/socket"
)

// TestPresence fails if a session takes old data for a sign of its client, or misses a sign that spares it a probe.
func TestPresence(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for name, c := range map[string]struct {
		peer   socket.Peer
		paused bool
		seen   int64
	}{
		"all was read":                  {socket.Peer{}, false, 60},
		"all was read, after a pause":   {socket.Peer{}, true, 10},
		"too little came to hide a FIN": {socket.Peer{Unread: 1, Received: minBacklog - 1}, false, 60},
		"a FIN may be behind the data":  {socket.Peer{Unread: 1, Received: maxBacklog}, false, 10},
		"more came than buffers hold":   {socket.Peer{Unread: 1, Received: maxBacklog + 1}, false, 20},
		"an answer was acknowledged":    {socket.Peer{Unread: 1, Received: minBacklog, Acknowledged: 1}, false, 20},
		"closed without waiting":        {socket.Peer{Closed: true}, false, 60},
		"closed while the session ran":  {socket.Peer{Closed: true, Quiet: 30 * time.Second}, false, 30},
		"closed while the node did not": {socket.Peer{Closed: true}, true, 10},
	} {
		p := presence{seen: at(10), looked: at(20)}
		p.note(at(60), c.peer, c.paused)
		if !p.seen.Equal(at(c.seen)) {
			t.Errorf("%s: seen at %d, want %d", name, p.seen.Unix(), c.seen)
		}
	}
}

// TestPresenceBehindFullSocket fails if a session trusts a socket that was full at its last look. Little arrives then,
// and what does may be from a client that is long gone.
func TestPresenceBehindFullSocket(t *testing.T) {
	for name, c := range map[string]struct{ before, now socket.Peer }{
		"still full":       {socket.Peer{Unread: minBacklog}, socket.Peer{Unread: minBacklog}},
		"filled by little": {socket.Peer{Unread: minBacklog - 1}, socket.Peer{Unread: minBacklog, Received: 1}},
		"just emptied":     {socket.Peer{Unread: minBacklog}, socket.Peer{}},
		"closed at last":   {socket.Peer{Unread: minBacklog}, socket.Peer{Closed: true, Received: 1}},
	} {
		p := presence{seen: time.Unix(10, 0), looked: time.Unix(20, 0), peer: c.before}
		p.note(time.Unix(60, 0), c.now, false)
		if p.seen.Unix() != 10 {
			t.Errorf("%s: seen at %d, want 10", name, p.seen.Unix())
		}
	}
}
