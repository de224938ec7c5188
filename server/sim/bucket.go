package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/walle-log/walle/archive/archivetest"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/request"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// objectStore simulates the object store that holds all locations of the archive. The ledger's mutex guards it.
type objectStore struct {
	shared   bucket
	private  map[*host]bucket // what a host sees in place of the shared bucket while the store is not mounted on that host
	outages  map[*host]int    // for each host, the number of faults that cut it off from the store
	flaws    storeFlaws
	requests uint64
	removals []removal
}

// storeTime is how long a request to a real object store takes.
const storeTime = 100 * time.Millisecond

// storeFlaws describes how slow and unreliable the store is throughout a run.
type storeFlaws struct {
	least    time.Duration // the minimum time for a request and its answer
	delay    time.Duration // the mean extra delay in each direction
	listing  time.Duration // the longest time until a new object shows in listings
	failures float64       // the chance that a request fails. A failed request may still take effect, possibly later
	garbles  float64       // the chance that a new object or record gets wrong bytes
}

// bucket maps addresses to objects.
type bucket map[string]*blob

// blob is an object in a store.
type blob struct {
	address  string
	sent     []byte // what a node wanted to store
	data     []byte // what the store has; nil if it is lost or removed
	listed   time.Duration
	writers  []*host
	alone    bool // its writer knew of no other node
	verified bool // another node has read all of it, and it was not removed since
	damaged  bool // a fault has damaged it after it was stored
}

func (b *blob) intact() bool { return slices.Equal(b.data, b.sent) }

// maybeEntries returns the stream and the range of entries that an object holds. It returns false for other kinds of
// file.
func (b *blob) maybeEntries() (replication.StreamID, object.Name, bool) {
	stream, _ := strconv.ParseUint(path.Base(path.Dir(b.address)), 10, 64)
	name, ok := object.ParseName(path.Base(b.address))
	return replication.StreamID(stream), name, ok
}

// removal is the deletion of an object by a node.
type removal struct {
	*blob
	at time.Duration
	// The field "only" is the last entry that no other object held. It is 0 if the object was left over from
	// a failed upload.
	only replication.EntryID
}

// lastUnreplacedLocked returns the last entry of a removed object that is in no verified object of the same folder. It
// returns 0 if there is no such entry.
func (l *ledger) lastUnreplacedLocked(b *blob) replication.EntryID {
	_, name, ok := b.maybeEntries()
	r := l.records[name.Chain]
	if !ok || r == nil {
		return name.Last
	}
	for ; r != nil && r.ID >= name.First; r = l.parentLocked(r) {
		if !r.archivedAt(path.Dir(b.address) + "/") {
			return r.ID
		}
	}
	return 0
}

// storeClient implements archive.Store for one process and one location.
type storeClient struct {
	process *process
	url     string
}

var errStore = errors.New("the store does not answer")

// lateRequest is the longest time after which a failed request takes effect.
const lateRequest = 2 * time.Second

func (c storeClient) String() string { return c.url }

// world returns the world that owns the store. In a run with several clusters, they all use the store of one common
// world: see family.
func (c storeClient) world() *world { return cmp.Or(c.process.host.world.family, c.process.host.world) }

// send sends a request to the store, and waits for its answer. The function apply runs with the ledger's mutex held.
func send[T any](ctx context.Context, c storeClient, kind request.Kind, apply func(bucket, *rand.Rand) (T, error)) (none T, _ error) {
	h := c.process.host
	l, s := &c.world().ledger, &c.world().ledger.store
	h.sleepPaused()
	if err := cmp.Or(ctx.Err(), c.process.over.Err()); err != nil {
		return none, err
	}
	request.Count(ctx, kind)
	l.mu.Lock()
	s.requests++
	r, flaws, away, objects := c.world().chance(forRequests, s.requests), s.flaws, s.outages[h] > 0, s.shared
	if own := s.private[h]; own != nil {
		objects = own
	}
	l.mu.Unlock()

	there, back, fails := about(r, flaws.delay), 1+about(r, flaws.delay), r.Float64() < flaws.failures
	there, back = there+flaws.least/2, back+flaws.least/2
	arrival := there
	if fails && r.IntN(2) == 0 {
		arrival = between(r, 0, lateRequest)
	}
	answers := make(chan answer[T], 1)
	if away {
		back = scaled(r, 10*time.Millisecond, time.Second)
	} else if !fails || r.IntN(3) > 0 {
		time.AfterFunc(arrival, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			value, err := apply(objects, r)
			answers <- answer[T]{value, err}
		})
	}
	if !backoff.Sleep(ctx, there+back) || away || fails {
		return none, cmp.Or(ctx.Err(), errStore)
	}
	h.sleepPaused()
	a := <-answers
	return a.value, a.err
}

func (c storeClient) Put(ctx context.Context, name string, data []byte) error {
	h, address, alone := c.process.host, path.Join(c.url, name), c.isAlone()
	w, sent := c.world(), slices.Clone(data)
	_, err := send(ctx, c, request.Put, func(objects bucket, r *rand.Rand) (any, error) {
		b, flaws := cmp.Or(objects[address], &blob{address: address}), w.ledger.store.flaws
		if b.data == nil {
			b.listed = w.now() + between(r, 0, flaws.listing)
		}
		b.sent, b.data, b.writers, b.alone = sent, sent, append(b.writers, h), b.alone || alone
		if objects[address] == nil && strings.Contains(name, "-") && r.Float64() < flaws.garbles {
			b.data = garbled(r, sent)
		}
		objects[address] = b
		w.tell("%s stores %s, intact: %t", h, address, b.intact())
		return nil, nil
	})
	return err
}

func (c storeClient) isAlone() bool {
	_, known := c.process.parts()
	return known != nil && len(known.Snapshot().Remaining()) == 1
}

// garbled returns data with a wrong bit, or without its end.
func garbled(r *rand.Rand, data []byte) []byte {
	data, at := slices.Clone(data), r.IntN(len(data))
	if r.IntN(3) == 0 {
		return data[:at]
	}
	data[at] ^= 1 << r.IntN(8)
	return data
}

func (c storeClient) Get(ctx context.Context, name string) ([]byte, error) {
	return c.GetRange(ctx, name, 0, math.MaxInt64)
}

func (c storeClient) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	h, alone := c.process.host, c.isAlone()
	return send(ctx, c, request.Get, func(objects bucket, _ *rand.Rand) ([]byte, error) {
		b := objects[path.Join(c.url, name)]
		if b == nil || b.data == nil {
			return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
		}
		size := int64(len(b.data))
		part := slices.Clone(b.data[min(offset, size):min(offset+length, size)])
		other := slices.ContainsFunc(b.writers, func(writer *host) bool { return writer != h })
		if slices.Equal(part, b.sent) && (other || alone || b.alone) {
			c.world().ledger.verifyLocked(b)
		}
		return part, nil
	})
}

func (c storeClient) ListBetween(ctx context.Context, folder, after, before string, enough int) (map[string]int64, error) {
	return send(ctx, c, request.List, func(objects bucket, _ *rand.Rand) (map[string]int64, error) {
		sizes, prefix, now := make(map[string]int64), c.url+"/"+folder, c.world().now()
		for address, b := range objects {
			name, ok := strings.CutPrefix(address, prefix)
			if ok && name > after && (before == "" || name < before) && b.data != nil && b.listed <= now {
				sizes[name] = int64(len(b.data))
			}
		}
		archivetest.KeepFirst(sizes, enough)
		return sizes, nil
	})
}

func (c storeClient) Remove(ctx context.Context, name string) error {
	w := c.world()
	_, err := send(ctx, c, request.Remove, func(objects bucket, _ *rand.Rand) (any, error) {
		if b := objects[path.Join(c.url, name)]; b != nil {
			w.tell("%s removes %s", c.process, b.address)
			delete(objects, b.address)
			b.data, b.verified = nil, false
			w.ledger.store.removals = append(w.ledger.store.removals, removal{b, w.now(), w.ledger.lastUnreplacedLocked(b)})
		}
		return nil, nil
	})
	return err
}
