package state

import (
	"errors"
	"reflect"
	"testing"
)

// The clusters must be the same on all nodes, and after a restart: a name that means two clusters would lead
// to two writers.
func TestFoldClusters(t *testing.T) {
	l := newLog(t)
	l.fold.now.cluster = VersionPlacement
	eu := Cluster{Name: "eu", Addresses: []string{"h1:1", "h2:1"}, Number: 7}
	down := Cluster{Name: "asia", Addresses: []string{"h3:1"}}
	wantErr := func(c *ClusterChanged, want error) {
		t.Helper()
		if out := l.add(c); !errors.Is(out.Err, want) {
			t.Fatalf("%+v: %v, want %v", c, out.Err, want)
		}
	}
	wantErr(&ClusterChanged{To: eu}, nil)
	wantErr(&ClusterChanged{To: down}, nil)
	wantErr(&ClusterChanged{To: Cluster{Name: "eu", Addresses: []string{"h9:1"}}}, ErrClusterExists)
	wantErr(&ClusterChanged{Name: "us", To: eu}, ErrNoCluster)
	wantErr(&ClusterChanged{Name: "us"}, ErrNoCluster)
	wantErr(&ClusterChanged{Name: "asia", To: Cluster{Name: "eu"}}, ErrClusterExists)

	// The first node that reaches a cluster decides which one it is.
	found := func(number uint64, addresses ...string) *ClusterChanged {
		return &ClusterChanged{Name: "asia", To: Cluster{Name: "asia", Addresses: addresses, Number: number}, Found: true}
	}
	wantErr(found(8, "h4:1"), nil) // the addresses have changed since
	wantErr(found(9, "h3:1"), nil)
	wantErr(found(10, "h3:1"), nil)
	wantErr(&ClusterChanged{Name: "asia", To: Cluster{Name: "zoo"}}, nil)
	want := []Cluster{eu, {Name: "zoo", Addresses: []string{"h3:1"}, Number: 9}}
	if got := l.fold.Snapshot().Clusters(); !reflect.DeepEqual(got, want) {
		t.Fatalf("clusters %+v, want %+v", got, want)
	}

	saved, err := decodeFold(l.fold.Encode())
	if err != nil || !reflect.DeepEqual(saved.now.clusters, want) {
		t.Fatalf("clusters %+v after a restart, want %+v: %v", saved.now.clusters, want, err)
	}
	wantErr(&ClusterChanged{Name: "eu"}, nil)
	if _, ok := l.fold.now.Cluster("eu"); ok {
		t.Fatal("the cluster was dropped, and is there")
	}
}
