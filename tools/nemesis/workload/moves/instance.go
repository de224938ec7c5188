package moves

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
)

// content is the state of a partition: all its commands.
type content struct {
	at       client.Position
	commands []string
}

// instance is a machine of the service. Only its disk survives a kill.
type instance struct {
	name    string
	service *Workload
	log     *slog.Logger
	hosts   bool // the instance hosts the partitions, also after a restart
	process atomic.Pointer[process]

	mu   sync.Mutex
	disk [partitions]content
}

// process is one run of an instance.
type process struct {
	*client.Partitions
	client *client.Client
	alive  context.Context
	die    context.CancelFunc
	memory [partitions]content // guarded by instance.mu
}

func (i *instance) start(ctx context.Context) error {
	run := i.service.run
	config, err := pgx.ParseConfig(run.Cluster.URL())
	if err != nil {
		return err
	}
	p := new(process)
	p.alive, p.die = context.WithCancel(context.Background())
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if err := p.alive.Err(); err != nil {
			return nil, err
		}
		conn, err := run.Site.Dial(ctx, network, address)
		if err == nil {
			context.AfterFunc(p.alive, func() { conn.Close() })
		}
		return conn, err
	}
	p.client = client.NewFromConfig(config)
	p.client.Logger = i.log
	opts := client.Options{Name: i.name, Lease: run.Lease, Create: true, SnapshotBytes: snapshotBytes}
	if p.Partitions, err = p.client.ReplicatePartitions(ctx, "moves", nil, opts); err != nil {
		p.client.Close()
		return err
	}
	i.process.Store(p)
	if !i.hosts {
		return nil
	}
	return i.addAll()
}

// kill ends the process without notifying the cluster, and without another write to the disk.
func (i *instance) kill() {
	if p := i.process.Load(); p != nil {
		p.die()
		p.client.Close()
	}
}

func (i *instance) addAll() error {
	i.hosts = true
	p := i.process.Load()
	for n := range partitions {
		if _, err := p.Add(streamOf(n), i.open(p, n)); err != nil {
			return err
		}
	}
	return nil
}

func (i *instance) removeAll() (err error) {
	i.hosts = false
	for n := range partitions {
		err = errors.Join(err, i.process.Load().Remove(streamOf(n)))
	}
	return err
}

func (i *instance) syncAll(ctx context.Context) (err error) {
	for n := range partitions {
		err = errors.Join(err, i.process.Load().Replica(streamOf(n)).Sync(ctx))
	}
	return err
}

// checkTrimmed fails while an empty instance could still replay a whole log.
func (i *instance) checkTrimmed(ctx context.Context) error {
	for n := range partitions {
		if first, err := i.process.Load().client.Oldest(ctx, streamOf(n)); first <= 1 {
			return errors.Join(fmt.Errorf("%s is not trimmed", streamOf(n)), err)
		}
	}
	return nil
}

func (i *instance) wipe() {
	i.locked(func() { clear(i.disk[:]) })
}

func (i *instance) locked(f func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	f()
}

func (i *instance) read(n int) (c content) {
	i.locked(func() { c = content{i.disk[n].at, slices.Clone(i.disk[n].commands)} })
	return c
}

// open loads a partition from the instance's disk, and returns its client.State. A checkpoint is stored only on the
// leader's own disk, and Fetch writes only to memory.
func (i *instance) open(p *process, n int) client.State {
	memory, stored := &p.memory[n], i.read(n)
	i.locked(func() { *memory = stored })
	flush := func() (err error) {
		i.locked(func() {
			if err = p.alive.Err(); err == nil {
				i.disk[n] = *memory
			}
		})
		return err
	}
	state := client.State{
		Applied: stored.at,
		Apply: func(at client.Position, command []byte) (any, error) {
			i.locked(func() { *memory = content{at, append(memory.commands, string(command))} })
			return nil, nil
		},
		Checkpoint: func(_ context.Context, at client.Position) (client.Position, []byte, error) { return at, nil, flush() },
		Fetch: func(_ context.Context, at client.Position, _ []byte) (client.Position, error) {
			for _, peer := range i.service.instances {
				if theirs := peer.read(n); theirs.at.Entry >= at.Entry {
					i.locked(func() { *memory = theirs })
					i.service.run.Count("fetches of moved partitions", 1)
					return theirs.at, nil
				}
			}
			err := fmt.Errorf("%s of entry %d of %s", lost, at.Entry, streamOf(n))
			i.service.run.Fail("%v", err)
			return at, err
		},
	}
	if !i.service.omitsSync {
		state.Sync = flush
	}
	return state
}
