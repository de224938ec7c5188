// Command boat is one of three instances of a counter service on dragonboat, for tools/partitions, which describes its
// input and output. It is a module of its own, so that WALLE does not depend on dragonboat.
package main

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/raftio"
	sm "github.com/lni/dragonboat/v4/statemachine"
)

type counter struct{ n uint64 }

func (c *counter) Update(sm.Entry) (sm.Result, error) { c.n++; return sm.Result{Value: c.n}, nil }
func (c *counter) Lookup(any) (any, error)            { return c.n, nil }
func (c *counter) Close() error                       { return nil }

func (c *counter) SaveSnapshot(w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	return binary.Write(w, binary.BigEndian, c.n)
}

func (c *counter) RecoverFromSnapshot(r io.Reader, _ []sm.SnapshotFile, _ <-chan struct{}) error {
	return binary.Read(r, binary.BigEndian, &c.n)
}

type reporter struct{}

func (reporter) LeaderUpdated(info raftio.LeaderInfo) {
	verb := "follows"
	if info.LeaderID == info.ReplicaID {
		verb = "leads"
	}
	fmt.Println(verb, info.ShardID-1)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	id, groups := flag.Uint64("instance", 1, "1 to 3"), flag.Uint64("partitions", 1, "Raft groups")
	dir, hosts := flag.String("dir", "", "data directory"), flag.String("hosts", "", "the addresses of all instances")
	flag.Parse()
	for _, name := range []string{"raft", "rsm", "transport", "dragonboat", "logdb", "config", "raftpb"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	members := make(map[uint64]string)
	for i, address := range strings.Split(*hosts, ",") {
		members[uint64(i+1)] = address
	}
	expert := config.GetDefaultExpertConfig()
	expert.LogDB.Shards, expert.Engine.ExecShards, expert.Engine.ApplyShards = 1, 1, 1 // all groups share a sync
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: *dir, RTTMillisecond: 200, RaftAddress: members[*id], Expert: expert, RaftEventListener: reporter{},
	})
	must(err)
	for g := range *groups {
		must(host.StartReplica(members, false, func(_, _ uint64) sm.IStateMachine { return new(counter) },
			config.Config{ReplicaID: *id, ShardID: g + 1, ElectionRTT: 20, HeartbeatRTT: 2}))
	}
	for {
		var d time.Duration
		var size int
		if _, err := fmt.Scanln(&d, &size); err != nil {
			return
		}
		fmt.Println("did", load(host, *id, *groups, d, make([]byte, size)))
	}
}

// load keeps one command in flight in each group that this instance leads.
func load(host *dragonboat.NodeHost, id, groups uint64, d time.Duration, command []byte) int64 {
	ctx, cancel := context.WithTimeout(context.Background(), d+time.Minute)
	defer cancel()
	var done atomic.Int64
	var callers sync.WaitGroup
	end := time.Now().Add(d)
	for g := range groups {
		if leader, _, _, _ := host.GetLeaderID(g + 1); leader != id {
			continue
		}
		callers.Go(func() {
			for session := host.GetNoOPSession(g + 1); time.Now().Before(end); done.Add(1) {
				if _, err := host.SyncPropose(ctx, session, command); err != nil {
					return
				}
			}
		})
	}
	callers.Wait()
	return done.Load()
}
