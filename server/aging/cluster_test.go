package aging

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/control"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
	"github.com/walle-log/walle/tools/longtest"
)

const (
	nodes           = 3
	checkpointsADay = 144
	day             = checkpointsADay * time.Second
)

// cluster has two streams and two tables. "events" has a key, a retention and a consumer, and gets an entry before each checkpoint.
// "ledger" keeps everything, and gets an entry a day. The tables have a counter and a retention. "busy" gets a row
// each hour, and "quiet" so rarely that its sequencer ends in between.
type cluster struct {
	*catalogtest.Cluster
	keyDirs        [nodes]segment.Disk
	events, ledger state.Desc
	written        []string // to the ledger
	sequencers     [nodes]*sequencer.Service
	busy, quiet    table
}

type table struct {
	state.Desc
	last int64 // of the numbers that were drawn
}

// roomyDisk reports a size, so that the store watches its space and frees that of trimmed entries.
type roomyDisk struct{ vfs.FS }

func (roomyDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 1 << 30, TotalBytes: 1 << 30}, nil
}

// newCluster starts a cluster whose limits are small enough to be reached in a third of the run.
func newCluster(t *testing.T, retention time.Duration) *cluster {
	c := &cluster{Cluster: catalogtest.Unopened(t, nodes)}
	c.Ctx, c.Jobs, c.SavePause, c.Saves = t.Context(), c.startJobs, time.Second, longtest.Or(10, 100)
	for i, n := range c.Nodes {
		c.keyDirs[i] = segment.Disk(t.TempDir())
		n.TuneStore = func(cfg *store.Config) { cfg.FS, cfg.MinFree = roomyDisk{cfg.FS}, 4<<20 }
		n.Tune = func(cfg *engine.Config) { cfg.KeptTerms = longtest.Or(2, 32) }
		n.Stop()
		n.Start()
	}
	c.Found(nodes)
	c.Await("the newest version", func() bool { return c.Agree().ClusterVersion() == state.VersionNewest })
	c.ledger = c.Create(0, "ledger")

	req := state.CreateRequest{Name: "events"}
	req.Retention.Age = retention
	req.Schema = &state.Schema{Key: 1, Columns: []state.Column{{Name: "key", NotNull: true}}}
	var err error
	c.events, _, err = c.Catalogs[0].Statements.CreateStream(c.Ctx, req)
	c.must(err)
	_, _, err = c.consumers(0).Create(c.Ctx, consumer.CreateRequest{
		CreateRequest: state.CreateRequest{Name: "reader"}, Stream: c.events, Hold: true,
	})
	c.must(err)
	c.busy = c.createTable("busy", retention)
	c.SkipIDs(0, state.OIDPeriod-3)
	c.quiet = c.createTable("quiet", retention)
	<-time.After(time.Second)
	return c
}

func (c *cluster) createTable(name string, retention time.Duration) table {
	const bigint = 20
	req := state.CreateRequest{Name: name, Shared: true}
	req.Retention.Age = retention
	req.Schema = &state.Schema{
		Table: true, Counter: &state.Counter{Column: 1, Start: 1}, Columns: []state.Column{{Name: "id", Type: bigint, NotNull: true}},
	}
	d, _, err := c.Catalogs[0].Statements.CreateStream(c.Ctx, req)
	c.must(err)
	return table{Desc: d}
}

// insert adds a row with the next number through node i.
func (c *cluster) insert(i int, into *table) {
	req := sequencer.Request{Stream: into.ID, Name: into.Name}
	before, err := c.sequencers[i].Draw(c.Ctx, req, 1)
	c.must(err)
	if before < into.last {
		c.T.Fatalf("%s draws %d after %d", into.Name, before+1, into.last)
	}
	into.last = before + 1
	b := row.NewBuilder(nil)
	b.Add(binary.BigEndian.AppendUint64(nil, uint64(into.last)))
	req.Rows = [][]byte{b.Bytes()}
	done := make(chan error, 1)
	c.must(c.sequencers[i].NewSession().Append(c.Ctx, req, func(r sequencer.Result) { done <- r.Err }))
	c.must(<-done)
}

func (c *cluster) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

func (c *cluster) startJobs(i int) (stop func()) {
	n := c.Nodes[i]
	jobs, err := control.Start(control.Config{
		Catalog: c.Catalogs[i], Engine: n.Engine, Meta: n.Store, Self: n.Peer.ID, Random: rand.Uint64,
		Alive: c.Alive(i), Links: n.Net.Changed, RetainEvery: day / 24,
	})
	c.must(err)
	index := keys.Open(keys.Config{
		Self: n.Peer.ID, Engine: n.Engine, Storage: n.Store, Dir: c.keyDirs[i], Batch: 64,
	}, c.Catalogs[i])
	index.Register(n.Calls)
	c.sequencers[i] = sequencer.Open(sequencer.Config{
		Self: n.Peer.ID, Engine: n.Engine, Catalog: c.Catalogs[i], Keys: index, Peers: n.Net, Random: rand.Uint64, IdleAfter: day / 12,
	})
	n.ServePipes(c.sequencers[i].Serve)
	return func() {
		c.sequencers[i].Close()
		index.Close()
		jobs.Close()
	}
}

func (c *cluster) consumers(i int) consumer.Service {
	return consumer.Service{Catalog: c.Catalogs[i], Engine: c.Nodes[i].Engine, TrimEvery: 64}
}

// liveDay runs a day. The programs move to the next node, claim their streams again, and use a temporary stream.
func (c *cluster) liveDay(number int) {
	i := number % nodes
	text := fmt.Sprint("day ", number)
	c.written = append(c.written, text)
	c.Append(i, c.ledger, text)
	scratch := c.Create(i, "scratch")
	<-time.After(time.Second) // until all nodes have it
	c.Append(i, scratch, text)
	for _, d := range []state.Desc{c.ledger, c.events, c.busy.Desc, c.quiet.Desc, scratch} {
		if found, _ := c.Catalogs[i].Snapshot().StreamByOID(state.OID(d.ID)); found.ID != d.ID {
			c.T.Fatalf("the OID of %s finds %q", d.Name, found.Name)
		}
	}

	writer, err := c.Nodes[i].Engine.Claim(c.Ctx, engine.ClaimRequest{Stream: c.events.ID, Config: c.events.Config, Lease: time.Minute})
	c.must(err)
	reader, err := c.consumers(i).Claim(c.Ctx, "reader", engine.ClaimRequest{Lease: time.Minute})
	c.must(err)
	for step := range checkpointsADay {
		last := c.appendEvent(writer)
		if step%6 == 0 {
			c.must(reader.Ack(c.Ctx, last))
			c.insert(i, &c.busy)
		}
		if step%48 == 0 {
			c.insert(i, &c.quiet)
		}
		<-time.After(day / checkpointsADay)
		c.must(c.Nodes[measured].Store.Checkpoint())
	}
	c.must(writer.Release(c.Ctx))
	c.must(reader.Release(c.Ctx))
	_, err = c.Catalogs[i].Statements.Drop(c.Ctx, catalog.DropRequest{Ref: scratch.Ref()})
	c.must(err)
}

func (c *cluster) appendEvent(writer *engine.Claim) replication.EntryID {
	b := row.NewBuilder(nil)
	b.Add(fmt.Appendf(nil, "%016x", rand.Uint64()))
	done := make(chan engine.AppendResult, 1)
	c.must(writer.Append(c.Ctx, engine.AppendRequest{Payloads: [][]byte{b.Bytes()}}, func(r engine.AppendResult) { done <- r }))
	r := <-done
	c.must(r.Err)
	return r.First
}
