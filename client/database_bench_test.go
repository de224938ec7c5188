package client_test

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/client"
)

var (
	databaseMiB       = flag.Int("database-mib", 2048, "the size of the state in BenchmarkDatabase")
	databaseMembers   = flag.String("database-members", "n1,n2,n3", "the nodes that keep its logs")
	databaseSnapshots = flag.Bool("database-snapshots", false, "BenchmarkDatabase takes snapshots instead of checkpoints")
)

const (
	databaseParts = 32
	blockBytes    = 32 << 10
)

// blocks is a partition in a file. A command is an offset and a block. Replaying commands repairs a copy that was made
// while they went on, so a copy needs no lock.
type blocks struct {
	file *os.File
	at   atomic.Pointer[client.Position]
}

func (s *blocks) reader() io.Reader { return io.NewSectionReader(s.file, 0, 1<<62) }

func (s *blocks) restore(at client.Position, r io.Reader) error {
	_, err := io.Copy(io.NewOffsetWriter(s.file, 0), r)
	s.at.Store(&at)
	return err
}

// blockService is the files of all instances, by their paths. A reference is the path of the leader's file.
type blockService struct {
	*fixture
	dir       string
	files     sync.Map
	instances [2]atomic.Pointer[member]
}

func (v *blockService) open(instance, part int) *blocks {
	path := filepath.Join(v.dir, fmt.Sprint(instance, "-", part))
	if s, ok := v.files.Load(path); ok {
		return s.(*blocks)
	}
	file, err := os.Create(path)
	v.ok(err)
	v.Cleanup(func() { file.Close() })
	s := &blocks{file: file}
	s.at.Store(new(client.Position))
	v.files.Store(path, s)
	return s
}

func (v *blockService) state(s *blocks) client.State {
	state := client.State{Applied: *s.at.Load(), Restore: s.restore}
	state.Apply = func(at client.Position, command []byte) (any, error) {
		_, err := s.file.WriteAt(command[8:], int64(binary.BigEndian.Uint64(command)))
		s.at.Store(&at)
		return nil, err
	}
	if *databaseSnapshots {
		state.Snapshot = func() (func(io.Writer) error, error) {
			return func(w io.Writer) error { _, err := io.Copy(w, s.reader()); return err }, nil
		}
		return state
	}
	state.Checkpoint = func(context.Context, client.Position) (client.Position, []byte, error) {
		at := *s.at.Load()
		return at, []byte(s.file.Name()), s.file.Sync()
	}
	state.Fetch = func(_ context.Context, _ client.Position, path []byte) (client.Position, error) {
		peer, _ := v.files.Load(string(path))
		at := *peer.(*blocks).at.Load()
		return at, s.restore(at, peer.(*blocks).reader())
	}
	return state
}

// start returns the bytes that the instance has received when it leads its share of the partitions.
func (v *blockService) start(instance, share int) float64 {
	c, received := v.meteredClient()
	ps, err := c.ReplicatePartitions(v.ctx, v.stream, nil, client.Options{Name: fmt.Sprint(instance), Create: true, SnapshotBytes: 4 << 20})
	v.ok(err)
	m := &member{Partitions: ps}
	for i := range databaseParts {
		m.replicas = append(m.replicas, v.part(i).add(m, v.state(v.open(instance, i))))
	}
	v.instances[instance].Store(m)
	v.until("the instance leads its share", func() bool { return m.leads() == share })
	return float64(received.Load())
}

// write writes blocks to all partitions while more says so, and returns the longest time that one has taken.
func (v *blockService) write(more func(written int) bool) (longest time.Duration) {
	var writers sync.WaitGroup
	var mu sync.Mutex
	for i := range databaseParts {
		writers.Go(func() {
			command, leader := make([]byte, 8+blockBytes), 0
			for n := 0; more(n); n++ {
				rand.Read(command)
				binary.BigEndian.PutUint64(command, uint64(n*blockBytes%(*databaseMiB<<20/databaseParts)))
				began := time.Now()
				v.until("a write succeeds", func() bool {
					if m := v.instances[leader].Load(); m != nil {
						if _, err := m.replicas[i].Propose(v.ctx, command); err == nil {
							return true
						}
					}
					leader = 1 - leader
					return false
				})
				mu.Lock()
				longest = max(longest, time.Since(began))
				mu.Unlock()
			}
		})
	}
	writers.Wait()
	return longest
}

// largestLog samples the size of all logs on one node while work runs.
func (v *blockService) largestLog(work func()) (bytes, entries int64) {
	working, done := context.WithCancel(v.ctx)
	go func() { work(); done() }()
	for tick := time.Tick(500 * time.Millisecond); working.Err() == nil; <-tick {
		bytes = max(bytes, v.number("SELECT coalesce(sum(bytes), 0)::bigint FROM walle.replicas WHERE node = 'n1'"))
		entries = max(entries, v.number("SELECT sum(tail_entry_id + 1 - first_entry_id)::bigint FROM walle.streams "+
			"WHERE starts_with(name, $1)", v.stream+" "))
	}
	return bytes, entries
}

func (v *blockService) checksum(instance, part int) uint32 {
	sum := crc32.NewIEEE()
	synced := v.instances[instance].Load().replicas[part].Sync(v.ctx)
	_, err := io.Copy(sum, v.open(instance, part).reader())
	v.ok(errors.Join(synced, err))
	return sum.Sum32()
}

// BenchmarkDatabase fills a state on disk and overwrites it twice. It then restarts its instance, and adds an empty one
// while each partition gets four blocks a second. Run it with -benchtime 1x.
func BenchmarkDatabase(b *testing.B) {
	v := &blockService{fixture: newFixture(b), dir: b.TempDir()}
	v.ctx = b.Context()
	for i := range databaseParts {
		v.part(i).exec("CREATE STREAM %s WITH (independent = true, members = '{" + *databaseMembers + "}')")
	}
	v.start(0, databaseParts)
	bytes, entries := v.largestLog(func() { v.write(func(n int) bool { return n*blockBytes*databaseParts < 3**databaseMiB<<20 }) })
	b.ReportMetric(float64(bytes>>20), "log-MiB")
	b.ReportMetric(float64(entries), "log-entries")

	v.ok(v.instances[0].Load().Close())
	b.ReportMetric(v.start(0, databaseParts)/1e6, "restart-MB")

	var joined atomic.Bool
	pause, tick := make(chan time.Duration), time.Tick(250*time.Millisecond/databaseParts)
	b.ReportMetric(v.write(func(n int) bool { <-tick; return n < 40 }).Seconds(), "control-s")
	go func() { pause <- v.write(func(int) bool { <-tick; return !joined.Load() }) }()
	b.ReportMetric(v.start(1, databaseParts/2)/1e6, "join-MB")
	joined.Store(true)
	b.ReportMetric((<-pause).Seconds(), "pause-s")
	for i := range databaseParts {
		if v.checksum(0, i) != v.checksum(1, i) {
			b.Errorf("the instances differ in partition %d", i)
		}
	}
}

// BenchmarkUpdate reports how many times as long 32 callers take with Update as with Propose.
func BenchmarkUpdate(b *testing.B) {
	f, command := newFixture(b), make([]byte, 100)
	r := f.lead(new(text), client.Options{})
	timed := func(write func() error) time.Duration {
		var callers sync.WaitGroup
		began := time.Now()
		for range 32 {
			callers.Go(func() {
				for range 10 {
					if err := write(); err != nil {
						b.Error(err)
					}
				}
			})
		}
		callers.Wait()
		return time.Since(began)
	}
	change := func(commit func([]byte) (client.Position, error)) error { _, err := commit(command); return err }
	var proposing, updating time.Duration
	for b.Loop() {
		proposing += timed(func() error { _, err := r.Propose(f.ctx, command); return err })
		updating += timed(func() error { return r.Update(f.ctx, change) })
	}
	b.ReportMetric(float64(updating)/float64(proposing), "update/propose")
}
