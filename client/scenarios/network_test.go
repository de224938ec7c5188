package scenarios

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// network is a proxy for each node. It lets scenarios that share a cluster have faults of their own.
type network struct {
	url     string
	silent  atomic.Bool // a connection that carries data meanwhile never delivers any again
	loss    atomic.Pointer[loss]
	refusal atomic.Pointer[refusal]
	stalled sync.RWMutex // is locked while no node answers
	slow    atomic.Bool  // the nodes seem to have steps of a second, and an append of the key "late-row" is held back
	scouts  atomic.Int64 // how often a client has asked for the step meanwhile
	mute    atomic.Bool  // with slow: the next RENEW is held back, and so is each one by token
	muted   atomic.Bool  // that RENEW has come

	trips    atomic.Int64 // answers of the nodes
	searches atomic.Int64 // statements that read pages of keys
}

// stall holds back all data, also that of new connections, until a time after begin has returned.
func (n *network) stall(d time.Duration, begin func()) {
	n.stalled.Lock()
	defer n.stalled.Unlock()
	begin()
	<-time.After(d)
}

func (n *network) deliver(to net.Conn, data []byte) {
	n.stalled.RLock()
	defer n.stalled.RUnlock()
	_, _ = to.Write(data) // the other direction notices a closed connection
}

// feignSlowness changes a statement in place. It holds a late append back until the client has asked twice whether it can move,
// which it does only if it has stayed after the first answer.
func (n *network) feignSlowness(data []byte) {
	const question = "current_setting('walle.step_ms', true)"
	if i := bytes.Index(data, []byte(question)); i >= 0 {
		copy(data[i:], fmt.Sprintf("%-*s", len(question), "'1000'::text"))
		n.scouts.Add(1)
	}
	if n.mute.Load() && bytes.Contains(data, []byte("RENEW")) && (bytes.Contains(data, []byte("token")) || !n.muted.Swap(true)) {
		for n.slow.Load() {
			time.Sleep(10 * time.Millisecond)
		}
	}
	for bytes.Contains(data, []byte("late-row")) && n.slow.Load() && n.scouts.Load() < 2 {
		time.Sleep(10 * time.Millisecond)
	}
}

// refusal answers the next statement that has the marker with an error, in the node's place.
type refusal struct{ marker, code string }

func (n *network) refuse(client net.Conn, data []byte) bool {
	r := n.refusal.Load()
	if r == nil || !bytes.Contains(data, []byte(r.marker)) || !n.refusal.CompareAndSwap(r, nil) {
		return false
	}
	backend := pgproto3.NewBackend(client, client)
	backend.Send(&pgproto3.ErrorResponse{Severity: "ERROR", Code: r.code, Message: "refused"})
	backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	return backend.Flush() == nil
}

// loss breaks the next connection that sends the marker.
type loss struct {
	marker string
	answer func() // if set, the node applies the INSERT, and this runs in place of its answer
}

func (s *scene) proxy() *network {
	n := new(network)
	var addresses []string
	for _, node := range s.addresses() {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		s.must(err)
		s.Cleanup(func() { listener.Close() })
		addresses = append(addresses, listener.Addr().String())
		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				go n.serve(conn, node)
			}
		}()
	}
	n.url = "postgres://walle@" + strings.Join(addresses, ",") + "/walle?sslmode=disable"
	return n
}

const readyForQuery = "Z\x00\x00\x00\x05I"

func (n *network) serve(client net.Conn, address string) {
	defer client.Close()
	node, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	var struck atomic.Pointer[loss]
	go n.forward(client, node, true, func(data []byte) bool {
		if n.slow.Load() {
			n.feignSlowness(data)
		}
		n.searches.Add(int64(bytes.Count(data, []byte("keys =>"))))
		l := n.loss.Load()
		if l == nil || !bytes.Contains(data, []byte(l.marker)) || !n.loss.CompareAndSwap(l, nil) {
			return true
		}
		struck.Store(l)
		return l.answer != nil
	})
	inserted := false
	n.forward(node, client, false, func(data []byte) bool {
		n.trips.Add(int64(bytes.Count(data, []byte(readyForQuery))))
		l := struck.Load()
		inserted = inserted || l != nil && bytes.Contains(data, []byte("INSERT 0"))
		if inserted && bytes.Contains(data, []byte(readyForQuery)) {
			l.answer()
			return false
		}
		return true
	})
}

// forward refuses only statements: the command tag of an answer may have a refusal's marker too.
func (n *network) forward(from, to net.Conn, statements bool, passes func([]byte) bool) {
	defer to.Close()
	buffer := make([]byte, 64<<10)
	for silenced := false; ; {
		size, err := from.Read(buffer)
		if err != nil || !passes(buffer[:size]) {
			return
		}
		if silenced = silenced || n.silent.Load(); !silenced && !(statements && n.refuse(from, buffer[:size])) {
			n.deliver(to, buffer[:size])
		}
	}
}
