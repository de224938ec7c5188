package grpcnet

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/walle-log/walle/replication/incarnation"
	"google.golang.org/grpc"
)

// Hello is how two nodes introduce themselves while a cluster forms, before either knows the
// other's identity, and how a node asks another cluster for its nodes. It is JSON on the wire, so that nodes of
// different versions can read it.
type Hello struct {
	Node    Peer
	Cluster uint64 // 0: in no cluster yet
	Version string // of the program
	Newest  uint32 `json:",omitempty"` // with Join: the newest cluster version that it supports
	Members []Peer // of the cluster, as far as this node knows
	Join    bool   `json:",omitempty"` // the node wants to become a member of a formed cluster
	// Nodes, in an answer, lists the connected nodes. In an answer to Join it lists all nodes, since Members may have
	// left.
	Nodes   []Peer `json:",omitempty"`
	Expects string `json:",omitempty"` // the name of the node that the sender expects at this address, if any

	Ask     bool      `json:",omitempty"` // the node is of another cluster, and wants to know the nodes of this one
	Serving []Service `json:",omitempty"` // the answer to Ask: the nodes that take clients of other clusters

	// The Net itself fills in and checks the remaining fields, between nodes of the same cluster.
	Incarnation incarnation.Incarnation `json:",omitzero"`  // the asking node's incarnation
	Seen        Sightings               `json:",omitempty"` // the answering node's record of the other nodes
	// Twin says that another process with the asking node's identity is connected to the answering node.
	Twin bool `json:",omitempty"`
}

// within reports whether h and its answer come from nodes of the same cluster.
func (h Hello) within(answer Hello) bool { return h.Cluster != 0 && h.Cluster == answer.Cluster }

// Service is where a node can be reached.
type Service struct {
	Name     string
	PeerAddr string
	SQLAddr  string

	Region, Zone, Host string `json:",omitempty"`
}

// hello is the JSON of a Hello.
type hello struct{ json []byte }

func (h *hello) code(c *coder) {
	if c.writing {
		c.b = append(c.b, h.json...)
		return
	}
	h.json = c.Next(len(c.Rest()))
}

func (h *hello) size() int { return len(h.json) }

// Hello introduces this node to the one that listens at addr, and returns that node's answer.
// An *Error in the chain comes from its handler.
func (n *Net) Hello(ctx context.Context, addr string, h Hello) (Hello, error) {
	h.Incarnation = n.cfg.Lineage.Current()
	answer, err := n.hello(ctx, addr, h)
	if err == nil && h.within(answer) && len(n.cfg.Lineage) > 0 {
		err = n.heed(answer)
	}
	if err != nil {
		return Hello{}, fmt.Errorf("hello to %s: %w", addr, err)
	}
	return answer, nil
}

func (n *Net) hello(ctx context.Context, addr string, h Hello) (answer Hello, err error) {
	ctx, cancel := n.untilClose(ctx)
	defer cancel()
	conn, err := n.newConn(addr, askWindow, n.cfg.Network.Dial)
	if err != nil {
		return answer, notSent(err)
	}
	defer conn.Close()
	return greet(ctx, conn, h)
}

// greet exchanges a Hello on conn.
func greet(ctx context.Context, conn grpc.ClientConnInterface, h Hello) (answer Hello, err error) {
	out, err := json.Marshal(h)
	if err != nil {
		return answer, err
	}
	s, err := open(ctx, conn, methodHello, &hello{out})
	if err != nil {
		return answer, err
	}
	var in hello
	if err := s.RecvMsg(&in); err != nil {
		return answer, answerError(ctx, s, err)
	}
	return answer, json.Unmarshal(in.json, &answer)
}

// serveHello answers a Hello of any node.
func (n *Net) serveHello(s grpc.ServerStream) error {
	var in hello
	if err := s.RecvMsg(&in); err != nil {
		return err
	}
	var h Hello
	if err := json.Unmarshal(in.json, &h); err != nil {
		return handlerError(s, fmt.Errorf("hello: %w", err))
	}
	ctx, stop := n.untilClose(s.Context())
	defer stop()
	answer, err := n.handlers.Hello(ctx, h)
	if err != nil {
		return handlerError(s, err)
	}
	if h.within(answer) {
		n.testify(ctx, h, &answer)
	}
	out, err := json.Marshal(answer)
	if err != nil {
		return handlerError(s, err)
	}
	return s.SendMsg(&hello{out})
}
