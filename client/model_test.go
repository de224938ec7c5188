package client

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/internal/memnet"
)

// FollowBubbles makes leases follow the clock of a testing/synctest bubble, which starts in the year 2000.
func FollowBubbles() {
	now = func() time.Duration {
		if t := time.Now(); t.Year() == 2000 {
			return time.Duration(t.UnixNano())
		}
		return readClock()
	}
}

// modelCluster has three nodes in a bubble, which imitate how long real ones take for the statements of a claim. A RENEW needs no
// disk. An append needs one write, and holds up the answers behind it. A CLAIM needs two, and holds up its whole session.
type modelCluster struct {
	ctx     context.Context
	network memnet.Network
	client  *Client

	sync, lastSync atomic.Int64    // how long a sync takes, and how long the last one has taken
	busy           atomic.Bool     // one sync follows the other, so a write also waits for the one under way
	crowded        atomic.Bool     // a write waits for three whole syncs, which is the worst case of a real node
	lagging        atomic.Bool     // a member has missed an append, so a CLAIM needs a third write
	thawAt         [3]atomic.Int64 // by now()
	claims         atomic.Int64    // counts the CLAIMs
	attempts       sync.Map        // a stream -> the attempt of its last CLAIM
	leaders        sync.Map        // a stream -> its *Claim
}

func newModelCluster(t *testing.T) *modelCluster {
	ctx, cancel := context.WithCancel(context.Background())
	m := &modelCluster{ctx: ctx}
	for node := range m.thawAt {
		listener, err := m.network.Listen(modelAddress(node))
		if err != nil {
			t.Fatal(err)
		}
		context.AfterFunc(ctx, func() { listener.Close() })
		go func() {
			for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
				go (&modelSession{modelCluster: m, node: node, held: make(map[string]string)}).serve(socket)
			}
		}()
	}
	config, err := pgx.ParseConfig("host=127.0.0.1,127.0.0.1,127.0.0.1 port=1,2,3 sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	config.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) { return m.network.Dial(ctx, address) }
	m.client = NewFromConfig(config)
	m.client.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	m.setTrip(2 * time.Millisecond)
	t.Cleanup(func() {
		m.client.Close()
		cancel()
		m.network.Wait()
	})
	return m
}

func modelAddress(node int) string { return fmt.Sprint("127.0.0.1:", node+1) }

func (m *modelCluster) setTrip(trip time.Duration) {
	for node := range m.thawAt {
		m.network.SetLatency(modelAddress(node), trip/2)
	}
}

// write returns when a write that begins now is durable.
func (m *modelCluster) write() time.Duration {
	sync := time.Duration(m.sync.Load())
	time.AfterFunc(sync, func() { m.lastSync.Store(int64(sync)) })
	if m.crowded.Load() {
		return now() + 3*sync
	}
	if m.busy.Load() && sync > 0 {
		return now() - now()%sync + 2*sync
	}
	return now() + sync
}

type modelSession struct {
	*modelCluster
	node  int
	held  map[string]string // the attempts of its claims
	reply modelReply        // to the present request
}

type modelReply struct {
	messages []byte
	at       time.Duration
}

// runUntil waits for a time of now(), and then for the node to run.
func (s *modelSession) runUntil(at time.Duration) {
	sleep(s.ctx, at-now())
	sleep(s.ctx, time.Duration(s.thawAt[s.node].Load())-now())
}

func (s *modelSession) serve(socket net.Conn) {
	defer context.AfterFunc(s.ctx, func() { socket.Close() })()
	defer socket.Close()
	wire, ready := pgproto3.NewBackend(socket, io.Discard), &pgproto3.ReadyForQuery{TxStatus: 'I'}
	replies := make(chan modelReply, 1<<10)
	defer close(replies)
	go func() {
		for r := range replies {
			s.runUntil(r.at)
			_, _ = socket.Write(r.messages) // the next Receive fails too
		}
	}()
	statements := make(map[string]string)
	for msg, err := wire.ReceiveStartupMessage(); err == nil; msg, err = wire.Receive() {
		s.runUntil(0)
		switch msg := msg.(type) {
		case *pgproto3.GSSEncRequest:
			replies <- modelReply{messages: []byte("N")}
		case *pgproto3.StartupMessage:
			replies <- modelReply{messages: encode(&pgproto3.AuthenticationOk{}, ready)}
		case *pgproto3.Parse:
			statements[msg.Name] = msg.Query
		case *pgproto3.Bind:
			s.execute(statements[msg.PreparedStatement], msg.Parameters)
		case *pgproto3.Sync, *pgproto3.Query:
			s.say(ready)
			replies <- s.reply
			s.reply = modelReply{}
		}
	}
}

func (s *modelSession) execute(sql string, params [][]byte) {
	words := strings.Fields(sql)
	switch verb := words[0]; {
	case verb == "CLAIM":
		s.claims.Add(1)
		s.held[words[2]] = string(params[1])
		if last, ok := s.attempts.Load(words[2]); !ok || last.(string) < s.held[words[2]] { // attempts have one digit here
			s.attempts.Store(words[2], s.held[words[2]])
		}
		s.runUntil(s.write())
		s.runUntil(s.write())
		if s.lagging.Load() {
			s.runUntil(s.write())
		}
		s.grant(words[2], s.held[words[2]])
	case verb == "RENEW" && len(params) > 0:
		s.grant(words[2], string(params[1]))
	case verb == "RENEW":
		s.grant(words[2], s.held[words[2]])
	case verb == "INSERT":
		s.reply.at = s.write()
		s.sayRow(1, 0) // term and appended_at
	case strings.Contains(sql, "walle.step_ms"): // as in package step
		if !s.busy.Load() && s.lastSync.Load() == 0 {
			s.runUntil(s.write())
		}
		s.say(&pgproto3.DataRow{Values: [][]byte{strconv.AppendInt(nil, time.Duration(s.sync.Load()).Milliseconds(), 10)}})
	case verb == "SELECT":
		s.sayRow(1, 1)
	}
	s.say(&pgproto3.CommandComplete{CommandTag: []byte(words[0])})
}

func (s *modelSession) grant(stream, attempt string) {
	if last, _ := s.attempts.Load(stream); last != attempt {
		s.say(&pgproto3.ErrorResponse{Severity: "ERROR", Code: codeFenced})
		return
	}
	tail := int64(0)
	if c, ok := s.leaders.Load(stream); ok { // a move finds none of the appends that are in doubt
		tail = c.(*Claim).Tail()
	}
	s.sayRow(0, 1, 0, tail, defaultLease.Milliseconds(), defaultLease.Milliseconds()*3/4)
}

func (s *modelSession) say(msg pgproto3.Message) {
	s.reply.messages = append(s.reply.messages, encode(msg)...)
}

func (s *modelSession) sayRow(numbers ...int64) {
	var row pgproto3.DataRow
	for _, n := range numbers {
		row.Values = append(row.Values, binary.BigEndian.AppendUint64(nil, uint64(n)))
	}
	s.say(&row)
}
