package client_test

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/client"
)

// partitioned starts an instance of a service with the counters SERVICE_0 and SERVICE_1, and waits until it leads both.
func partitioned(c *client.Client, service string) *client.Partitions {
	states := map[string]client.State{service + "_0": counter(new(atomic.Int64)), service + "_1": counter(new(atomic.Int64))}
	parts, err := c.ReplicatePartitions(ctx, service, states, client.Options{Name: "anna", Version: "v2", Create: true})
	check(err)
	for name := range states {
		_, err := parts.Replica(name).Lead(ctx)
		check(err)
	}
	return parts
}

func ExampleClient_ReplicatePartitions() {
	c := connect()
	defer c.Close()
	var counts [4]atomic.Int64
	states := make(map[string]client.State)
	for i := range counts {
		states[fmt.Sprint("counts_", i)] = counter(&counts[i])
	}
	parts, err := c.ReplicatePartitions(ctx, "counts", states, client.Options{Name: "10.0.0.1:8080", Create: true})
	check(err)
	defer parts.Close()

	replica := parts.Replica("counts_2")
	_, err = replica.Lead(ctx)
	check(err)
	fmt.Println(replica.Propose(ctx, []byte("abc")))
	// Output: 3 <nil>
}

// An instance that only reads can follow some of the partitions.
func ExamplePartitions() {
	c := connect()
	defer c.Close()
	_, err := partitioned(c, "likes").Replica("likes_1").Propose(ctx, []byte("ab"))
	check(err)
	var likes atomic.Int64
	states := map[string]client.State{"likes_1": counter(&likes)}
	reader, err := c.ReplicatePartitions(ctx, "likes", states, client.Options{ReadOnly: true})
	check(err)
	check(reader.Replica("likes_1").Sync(ctx))
	fmt.Println(likes.Load())
	// Output: 2
}

func ExamplePartitions_Add() {
	c := connect()
	defer c.Close()
	replica, err := partitioned(c, "tenants").Add("tenants_2", counter(new(atomic.Int64)))
	check(err)
	fmt.Println(replica.Sync(ctx)) // waits until it has caught up
	// Output: <nil>
}

func ExamplePartitions_Remove() {
	c := connect()
	defer c.Close()
	parts := partitioned(c, "rooms")
	check(parts.Remove("rooms_1"))
	fmt.Println(len(parts.Status()))
	// Output: 1
}

func ExamplePartitions_Replica() {
	c := connect()
	defer c.Close()
	parts := partitioned(c, "baskets")
	fmt.Println(parts.Replica("baskets_0").Leader().Name, parts.Replica("baskets_7") == nil)
	// Output: anna true
}

func ExamplePartitions_Status() {
	c := connect()
	defer c.Close()
	for _, s := range partitioned(c, "ranges").Status() {
		fmt.Println(s.Stream, s.Leader.Name, s.Lag)
	}
	// Output:
	// ranges_0 anna 0
	// ranges_1 anna 0
}

// A readiness check lets a rolling restart wait until this instance can take over.
func ExamplePartitionStatus() {
	c := connect()
	defer c.Close()
	ready := true
	for _, s := range partitioned(c, "tablets").Status() {
		ready = ready && s.Started && s.Err == nil
	}
	fmt.Println(ready)
	// Output: true
}

func ExamplePartitions_HandOver() {
	c := connect()
	defer c.Close()
	parts := partitioned(c, "shelves")
	check(parts.HandOver(ctx))
	fmt.Println(parts.Status()[0].Leading, parts.Replica("shelves_0").Sync(ctx))
	// Output: false <nil>
}

func ExamplePartitions_Close() {
	c := connect()
	defer c.Close()
	parts := partitioned(c, "buckets")
	check(parts.Close())
	fmt.Println(parts.Status()[0].Err)
	// Output: the replica is closed
}

// announced waits until the instance has heard that it is ready for both its partitions.
func announced(parts *client.Partitions) *client.Partitions {
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		for _, i := range parts.Instances() {
			if len(i.Partitions) == 2 && i.Partitions[0].Ready && i.Partitions[1].Ready {
				return parts
			}
		}
	}
}

func ExamplePartitions_Instances() {
	c := connect()
	defer c.Close()
	for _, i := range announced(partitioned(c, "lanes")).Instances() {
		fmt.Println(i.Name, i.Version, len(i.Partitions))
	}
	// Output: anna v2 2
}

// A deployment has ended when the expected number of instances have the new version.
func ExampleInstance() {
	c := connect()
	defer c.Close()
	versions := map[string]int{}
	for _, i := range announced(partitioned(c, "bays")).Instances() {
		versions[i.Version]++
	}
	fmt.Println(versions)
	// Output: map[v2:1]
}

func ExampleInstancePartition() {
	c := connect()
	defer c.Close()
	for _, p := range announced(partitioned(c, "racks")).Instances()[0].Partitions {
		fmt.Println(p.Stream, p.Ready, p.Lag)
	}
	// Output:
	// racks_0 true 0
	// racks_1 true 0
}
