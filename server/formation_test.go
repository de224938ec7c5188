package server

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

var threeMembers = []Member{{"n1", "h1:1"}, {"n2", "h2:1"}, {"n3", "h3:1"}}

func unformed(name string, id replication.NodeID) *formation {
	return &formation{self: id, name: name, cluster: threeMembers, log: slog.New(slog.DiscardHandler)}
}

func formed(name string, id replication.NodeID) *formation {
	f := unformed(name, id)
	f.founders = []grpcnet.Peer{{ID: 11, Name: "n1", Addr: "h1:1"}, {ID: 12, Name: "n2", Addr: "h2:1"}, {ID: 13, Name: "n3", Addr: "h3:1"}}
	f.number = clusterNumber(f.founders)
	return f
}

// Whether a node accepts another must depend only on names, identities and the cluster,
// both before and after it is formed.
func TestRefusal(t *testing.T) {
	elsewhere := formed("n3", 13)
	elsewhere.number++
	fewer := unformed("n1", 11)
	fewer.cluster = threeMembers[:2]
	for _, test := range []struct {
		name      string
		me, other *formation
		says      string // "" if it is accepted
	}{
		{"both new", unformed("n1", 11), unformed("n2", 12), ""},
		{"new, told fewer members", unformed("n1", 11), fewer, "n1, n2, n3"},
		{"member that has not written it down", formed("n1", 11), unformed("n2", 12), ""},
		{"member", formed("n1", 11), formed("n2", 12), ""},
		{"wiped member", formed("n1", 11), unformed("n2", 99), ""},
		{"stranger", formed("n1", 11), unformed("n4", 14), ""},
		{"member of another cluster", formed("n1", 11), elsewhere, "belongs to cluster"},
	} {
		_, err := test.me.answer(context.Background(), test.other.hello())
		if (err == nil) != (test.says == "") || err != nil && !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: %v, want %q", test.name, err, test.says)
		}
	}
}

// A node may die after the others have met it, but before it has stored the cluster. It
// must then learn the cluster from them, with the addresses of its latest start.
func TestAdopt(t *testing.T) {
	f := unformed("n2", 12)
	f.cluster = slices.Clone(threeMembers)
	f.cluster[2].Addr = "moved:1"
	founders, err := f.adopt(formed("n1", 11).hello())
	if err != nil || len(founders) != 3 || founders[2].Addr != "moved:1" || founders[2].ID != 13 {
		t.Fatalf("%+v, %v", founders, err)
	}
	wiped := unformed("n2", 99)
	if wiped.among(founders) || !f.among(founders) {
		t.Fatal("founders are not told by their identities")
	}
	lie := formed("n1", 11).hello()
	lie.Cluster++
	if _, err := f.adopt(lie); err == nil {
		t.Fatal("adopted a cluster whose number is not its founders'")
	}
}

// The number must be the same on all members, and must differ for any other set of
// members.
func TestClusterNumber(t *testing.T) {
	peers := formed("n1", 11).founders
	number := clusterNumber(peers)
	turned := []grpcnet.Peer{peers[2], peers[0], peers[1]}
	turned[0].Addr = "elsewhere:1"
	if clusterNumber(turned) != number {
		t.Fatal("order or addresses change the number")
	}
	turned[1].ID++
	if clusterNumber(turned) == number {
		t.Fatal("another identity does not change the number")
	}
}

// A node that has lost its disk must not form a new cluster, which would answer the
// clients of its old one. A new disk may contain lost+found.
func TestCheckAlone(t *testing.T) {
	disk := t.TempDir()
	if err := os.Mkdir(filepath.Join(disk, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name    string
		cfg     Config
		refuses bool
		says    string // "" if nothing is reported
	}{
		{"member without its cluster", Config{Node: "n3", Peer: "10.0.0.3:1"}, true, "let it join"},
		{"member on a new disk", Config{Node: "n3", Peer: "10.0.0.3:1", Data: disk}, true, "let it join"},
		{"at an address for other machines", Config{Peer: "10.0.0.3:1"}, false, "restore its data directory"},
		{"first try", Config{Peer: "127.0.0.1:1"}, false, ""},
		{"first start of a member", Config{Node: "n3", Peer: "10.0.0.3:1", Cluster: threeMembers}, false, ""},
	} {
		var log strings.Builder
		test.cfg.Data = cmp.Or(test.cfg.Data, filepath.Join(disk, "new"))
		err := newServer(test.cfg, slog.New(slog.NewTextHandler(&log, nil))).checkAlone()
		said := log.String()
		if err != nil {
			said += err.Error()
		}
		if (err != nil) != test.refuses || !strings.Contains(said, test.says) || test.says == "" && said != "" {
			t.Errorf("%s: %v; said %q", test.name, err, said)
		}
	}
}

// A new node must get into its cluster although a stale name leads to the node itself. Without a cluster to get into,
// the wrong address must be an error.
func TestStaleNameOfFounder(t *testing.T) {
	listen := func(id replication.NodeID, hello func(context.Context, grpcnet.Hello) (grpcnet.Hello, error)) *grpcnet.Net {
		n, err := grpcnet.Listen(grpcnet.Config{Self: grpcnet.Peer{ID: id}}, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		n.Serve(grpcnet.Handlers{Hello: hello})
		return n
	}
	for _, n2 := range []*formation{formed("n2", 12), unformed("n2", 12)} {
		n3 := unformed("n3", 99) // it replaces a founder
		s := &server{self: grpcnet.Peer{ID: n3.self}, formation: n3, log: n3.log}
		own := listen(n3.self, func(ctx context.Context, h grpcnet.Hello) (grpcnet.Hello, error) {
			if h.Join {
				return s.serveHello(ctx, h)
			}
			return unformed("n3", 99).answer(ctx, h)
		})
		n3.cluster = []Member{{"n1", own.Addr()}, {"n2", listen(12, n2.answer).Addr()}, {"n3", own.Addr()}}
		founders, err := n3.meet(t.Context(), own)
		if n2.number != 0 && !slices.Equal(founders, n2.founders) {
			t.Errorf("with a formed cluster: %v, %v", founders, err)
		}
		if n2.number == 0 && (err == nil || !strings.HasSuffix(err.Error(), "but the node there is n3")) {
			t.Errorf("without a cluster: %v, %v", founders, err)
		}
	}
}
