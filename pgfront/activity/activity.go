// Package activity finds and signals the sessions of all nodes of a cluster, for walle.cluster_sessions,
// pg_cancel_backend and pg_terminate_backend. It owns the process numbers, and the calls between nodes. It checks no
// rights, because the node that runs the statement checks them, and nodes trust each other.
//
// Start with Cluster.List.
//
// To test it: go test ./pgfront/activity ./pgfront
package activity

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Session describes a session. Nodes exchange it as JSON, so do not rename its fields.
type Session struct {
	Node                  string
	PID                   int32
	Role                  rights.OID // the login role
	User, Database        string
	Client                string // its address
	Application           string
	State                 string // active, idle, idle in transaction …
	Statement             string // the start of the running statement, or else of the last one
	QueryID               uint64 // the id of that statement in pg_stat_statements; 0 if it has none
	Started, StateSince   time.Time
	InFlight              int    // appends that are not answered yet
	TLSVersion, TLSCipher string // "" without TLS

	Sender         *Sender         `json:",omitempty"`
	TemporarySlots []TemporarySlot `json:",omitempty"`
}

// Signal is what can be done to a session.
type Signal string

const (
	Cancel    Signal = "cancel"    // cancels the session's statement
	Terminate Signal = "terminate" // ends the session; its claims are not released, but expire with their leases
)

// Local has the sessions of this node.
type Local interface {
	List() []Session
	Find(pid int32) (Session, bool)
	// Signal sends a signal to the session with the given pid, and reports whether that session exists.
	Signal(pid int32, signal Signal) bool
}

// Cluster reaches the sessions of all nodes. Any goroutine may call its methods.
type Cluster struct {
	Self  string // this node's name
	Local Local
	Peers catalog.Peers
}

// Unreachable is a node whose sessions are not known.
type Unreachable struct {
	Node string
	Err  error
}

// List returns the sessions of the nodes that answer, and lists the nodes that do not answer.
func (c *Cluster) List(ctx context.Context, nodes []state.Node) ([]Session, []Unreachable) {
	return c.askAll(ctx, nodes, request{})
}

// Find returns the session with a process number, or nil if there is none or its node does not answer. It finds a
// local session without asking other nodes.
func (c *Cluster) Find(ctx context.Context, nodes []state.Node, pid int32) (*Session, []Unreachable) {
	if s, ok := c.Local.Find(pid); ok {
		return &s, nil
	}
	var candidates []state.Node
	for _, n := range nodes {
		if mayHave(n.Name, pid) {
			candidates = append(candidates, n)
		}
	}
	found, unreachable := c.askAll(ctx, candidates, request{PID: pid})
	if len(found) == 0 {
		return nil, unreachable
	}
	return &found[0], nil
}

// Signal sends a signal to a session that Find has returned, and reports whether the session received it. If its node
// is unreachable, the outcome is unknown.
func (c *Cluster) Signal(ctx context.Context, nodes []state.Node, s *Session, signal Signal) (bool, []Unreachable) {
	if s.Node == c.Self { // this works even on a node that has not read the catalog
		return c.Local.Signal(s.PID, signal), nil
	}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n state.Node) bool { return n.Name != s.Node })
	signalled, unreachable := c.askAll(ctx, nodes, request{PID: s.PID, Signal: signal})
	return len(signalled) > 0, unreachable
}

// request selects the session with the given PID, or all sessions if PID is 0. The answer lists the matching
// sessions.
type request struct {
	PID    int32
	Signal Signal // for the session with the PID; "" only lists it
}

// askTimeout is how long a node may take to answer.
const askTimeout = 3 * time.Second

func (c *Cluster) askAll(ctx context.Context, nodes []state.Node, r request) (all []Session, missing []Unreachable) {
	ctx, cancel := progress.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, errs := make([][]Session, len(nodes)), make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		if n.Name == c.Self {
			answers[i] = c.answer(r)
		} else {
			asking.Go(func() { answers[i], errs[i] = c.ask(ctx, n.ID, r) })
		}
	}
	asking.Wait()
	for i, err := range errs {
		if err != nil {
			missing = append(missing, Unreachable{nodes[i].Name, err})
		}
	}
	return slices.Concat(answers...), missing
}

// sessionsCall lists or signals a node's sessions.
var sessionsCall = rpc.Declare[request, []Session]("sessions", rpc.JSON, rpc.JSON)

func (c *Cluster) ask(ctx context.Context, node replication.NodeID, r request) ([]Session, error) {
	sessions, err := sessionsCall.Call(ctx, c.Peers, node, r)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("no answer within %v", askTimeout)
	}
	return sessions, err
}

// Register makes mux answer other nodes that ask about this node's sessions.
func (c *Cluster) Register(mux *rpc.Mux) {
	sessionsCall.Handle(mux, rpc.Infallible(func(_ context.Context, r request) []Session { return c.answer(r) }))
}

func (c *Cluster) answer(r request) []Session {
	if r.PID == 0 {
		return c.Local.List()
	}
	s, ok := c.Local.Find(r.PID)
	if !ok || r.Signal != "" && !c.Local.Signal(r.PID, r.Signal) {
		return nil
	}
	return []Session{s}
}

// maxText limits, in bytes, the texts in a Session that the client controls. That also limits the size of an answer.
const maxText = 1024

// Clip returns as much of a text as a Session shows.
func Clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxText)], "") }
