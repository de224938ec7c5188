package server

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

func listenAs(t *testing.T, id replication.NodeID) *grpcnet.Net {
	n, err := grpcnet.Listen(grpcnet.Config{Self: grpcnet.Peer{ID: id}, Logger: slog.New(slog.DiscardHandler)}, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// A new node must not join the cluster of a stranger who has got the address of a member in --cluster.
func TestJoinSkipsStranger(t *testing.T) {
	serve := func(f *formation) string {
		n := listenAs(t, f.self)
		n.Serve(grpcnet.Handlers{Hello: f.answer})
		return n.Addr()
	}
	own, stranger := formed("n2", 12), formed("x", 21)
	stranger.founders = []grpcnet.Peer{{ID: 21, Name: "x"}}
	stranger.number = clusterNumber(stranger.founders)
	f := unformed("n3", 14)
	f.cluster = []Member{{"n1", serve(stranger)}, {"n2", serve(own)}, {"n3", "h3:1"}}
	if founders, err := f.meet(t.Context(), listenAs(t, 14)); err != nil || clusterNumber(founders) != own.number {
		t.Errorf("the node has joined %v, %v", founders, err)
	}
}

// An old cluster must not be asked to admit a node that it cannot work with, and no new cluster may have an old founder.
func TestOldNodeIsNotJoined(t *testing.T) {
	old, cluster := formed("n1", 11), listenAs(t, 11)
	old.version = "v0.10.0"
	cluster.Serve(grpcnet.Handlers{Hello: func(ctx context.Context, h grpcnet.Hello) (grpcnet.Hello, error) {
		if h.Join {
			t.Error("the node has asked to join")
		}
		return old.answer(ctx, h)
	}})
	f, net := unformed("n3", 14), listenAs(t, 14)
	f.cluster = []Member{{"n1", cluster.Addr()}, {"n3", "h3:1"}}
	_, errJoin := f.joinCluster(t.Context(), net, f.seeds())
	_, errMeet := f.meet(t.Context(), net)
	_, errAsked := new(server).serveHello(t.Context(), grpcnet.Hello{Node: grpcnet.Peer{Name: "n1"}, Version: old.version, Join: true})
	for _, err := range []error{errJoin, errMeet, errAsked} {
		if err == nil || !strings.Contains(err.Error(), "node n1 runs release v0.10.0") {
			t.Errorf("the error is %v", err)
		}
	}
}

// A node that joins must wait while the cluster cannot write its catalog, but a name that is taken is
// an error. It must then know all nodes, since the one that has let it in may leave.
func TestJoinWaits(t *testing.T) {
	ctx := t.Context()
	cluster, joining := listenAs(t, 11), listenAs(t, 14)
	answers := make(chan engine.Kind, 2)
	cluster.Serve(grpcnet.Handlers{Hello: func(_ context.Context, asked grpcnet.Hello) (grpcnet.Hello, error) {
		if !asked.Join {
			return formed("n1", 11).hello(), nil
		}
		select {
		case k := <-answers:
			return grpcnet.Hello{}, &grpcnet.Error{Code: uint64(k), Message: k.String()}
		default:
			h := formed("n1", 11).hello()
			h.Nodes = []grpcnet.Peer{{ID: 15, Name: "n5", Addr: "h5:1"}}
			return h, nil
		}
	}})
	f := &formation{self: 14, name: "n4", join: []string{cluster.Addr()}, log: slog.New(slog.DiscardHandler)}
	answers <- engine.KindNoQuorum
	if founders, err := f.joinCluster(ctx, joining, f.seeds()); err != nil || len(founders) != 3 {
		t.Fatalf("%v, %v", founders, err)
	}
	if !slices.Contains(f.met, grpcnet.Peer{ID: 15, Name: "n5", Addr: "h5:1"}) {
		t.Fatalf("the node knows only %v: if these leave the cluster, it can't find the others", f.met)
	}
	answers <- engine.KindExists
	if _, err := f.joinCluster(ctx, joining, f.seeds()); err == nil {
		t.Fatal("a node joined under a name that is taken")
	}
}

// A release that cannot read the catalog must be refused for good, and leave no node behind. Once upgraded, it may join.
func TestOldReleaseIsRefused(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		c := catalogtest.New(t, 3)
		c.Agree()
		h := grpcnet.Hello{Node: grpcnet.Peer{ID: 14, Name: "n4"}}
		for _, h.Newest = range []uint32{uint32(state.VersionFirst), uint32(state.VersionNewest) - 1} {
			err := admitTo(c.Ctx, c.Catalogs[0], candidate(h))
			if nodes := c.Agree().Nodes(); !finally(engine.KindOf(err)) || len(nodes) != 3 {
				t.Fatalf("version %d: %v; the nodes are %v", h.Newest, err, nodes)
			}
		}
		h.Newest = uint32(state.VersionNewest)
		if err := admitTo(c.Ctx, c.Catalogs[0], candidate(h)); err != nil {
			t.Fatal(err)
		}
	})
}
