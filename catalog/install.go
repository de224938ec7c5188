package catalog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// installSnapshot replaces the fold with the catalog that another node has saved. That is needed when the next entries
// of the system stream have been trimmed, because this node is new or was absent for a long time. The parameter first
// is the lowest entry that has not been trimmed.
//
// The node then catches up as it does after a start. So it creates no replica for a stream that was dropped after the
// other node saved its catalog.
func (u *updater) installSnapshot(ctx context.Context, first replication.EntryID) error {
	c := u.catalog
	f, err := u.fetch(ctx, first)
	if err != nil {
		return err
	}
	c.cfg.Logger.Info("changes of the catalog that this node has missed were trimmed: it continues from the catalog of another node",
		"from", u.fold.Now().Version(), "to", f.Now().Version())
	if u.fold.Now().Version() > 0 && !f.Now().SameRecovery(u.fold.Now()) {
		if err := c.Undone.keep(u.fold); err != nil {
			return err
		}
	}
	u.dropped = append(u.dropped, f.Now().DroppedSince(u.fold.Now(), c.cfg.Engine.Replicas.Stored())...)
	c.RightsFeed.tell(f.Now().Rights(), time.Time{})
	u.fold, u.hosting = f, false
	c.waiting.abandon()
	return c.applySystemConfig(f.Now().System())
}

// fetch returns the saved catalog of another node. The parameter least is the lowest acceptable version.
func (u *updater) fetch(ctx context.Context, least replication.EntryID) (*state.Fold, error) {
	failed := errors.New("no other node has answered")
	for _, n := range u.catalog.others() {
		f, err := u.fetchFrom(ctx, n)
		switch {
		case err != nil:
		case f.Now().Version() < least:
			err = fmt.Errorf("it has version %d, and %d is needed", f.Now().Version(), least)
		case f.Now().System().Recovered < u.catalog.cfg.Engine.Recovered(replication.SystemStream):
			err = errors.New("it is from before a recovery, which may have undone its last changes")
		default:
			return f, nil
		}
		failed = fmt.Errorf("the catalog that node %v has saved: %w", n, err)
	}
	return nil, failed
}

// partMax is the most bytes of a saved catalog in one answer. The limit keeps a fetch from holding up other calls for
// long.
const partMax = 256 << 10

// savedCatalog is a saved catalog, or a prefix of one.
type savedCatalog struct {
	bytes []byte
	sum   uint64 // the checksum of the whole catalog
}

// fetchCall asks for the part of a node's saved catalog that begins at an offset.
var fetchCall = rpc.Declare[uint64, catalogPart]("catalog/fetch", rpc.Uvarint, codeCatalogPart)

type catalogPart struct {
	Sum, Size uint64 // the checksum and the size of the whole catalog
	Bytes     []byte
}

func codeCatalogPart(c *rpc.Coder, p *catalogPart) {
	rpc.LittleEndian(c, &p.Sum)
	rpc.Uvarint(c, &p.Size)
	rpc.Bytes(c, &p.Bytes)
}

// fetchFrom returns the saved catalog of a node, which sends it in parts. After a broken connection, the next call
// continues with the missing parts.
func (u *updater) fetchFrom(ctx context.Context, n replication.NodeID) (*state.Fold, error) {
	for {
		part, err := u.fetchPart(ctx, n, len(u.fetched.bytes))
		if engine.KindOf(err) == engine.KindInvalid { // the node has saved a shorter catalog meanwhile
			u.fetched = savedCatalog{}
		}
		if err != nil {
			return nil, err
		}
		sum := part.Sum
		if len(part.Bytes) == 0 {
			return nil, state.ErrMalformed
		}
		if len(u.fetched.bytes) > 0 && sum != u.fetched.sum { // the node has saved another catalog meanwhile
			u.fetched = savedCatalog{}
			continue
		}
		whole := append(u.fetched.bytes, part.Bytes...)
		if uint64(len(whole)) < part.Size {
			u.fetched = savedCatalog{whole, sum}
			continue
		}
		u.fetched = savedCatalog{}
		if xxhash.Sum64(whole) != sum {
			return nil, state.ErrMalformed
		}
		f, err := state.LoadFold(whole, u.catalog.cfg.Founders)
		if err != nil {
			return nil, err
		}
		f.RenewNames()
		return f, nil
	}
}

func (u *updater) fetchPart(ctx context.Context, n replication.NodeID, from int) (catalogPart, error) {
	ctx, cancel := progress.WithTimeout(ctx, callTimeout)
	defer cancel()
	part, err := fetchCall.Call(ctx, u.catalog.cfg.Peers, n, uint64(from))
	return part, engine.FromPeer(err)
}

// offer is the saved catalog that other nodes are fetching from this node. It is kept in memory, and stays the same
// when a newer catalog is saved. Otherwise a fetch that takes longer than the time between two saves would never end.
type offer struct {
	meta Meta

	mu      sync.Mutex // guards what follows
	catalog savedCatalog
	expiry  *time.Timer // frees catalog; nil before the first request
}

// offerTime is how long an offer stays in memory after the last request.
const offerTime = time.Minute

// get returns the offered catalog. If a new fetch begins, get first replaces the offer with the catalog on disk.
func (o *offer) get(begins bool) (savedCatalog, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if begins || o.catalog.bytes == nil {
		whole, _, err := o.meta.Meta(metaFold)
		if err != nil {
			return savedCatalog{}, err
		}
		o.catalog = savedCatalog{whole, xxhash.Sum64(whole)}
	}
	if o.expiry == nil {
		o.expiry = time.AfterFunc(offerTime, o.withdraw)
	}
	o.expiry.Reset(offerTime)
	return o.catalog, nil
}

func (o *offer) withdraw() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.catalog = savedCatalog{}
}

// serveFetch answers fetchCall.
func (o *offer) serveFetch(_ context.Context, from uint64) (catalogPart, error) {
	saved, err := o.get(from == 0)
	size := uint64(len(saved.bytes))
	switch {
	case err != nil:
		return catalogPart{}, err
	case from >= size:
		return catalogPart{}, &engine.Error{Op: "fetch", Kind: engine.KindInvalid, Detail: "There is no such part of a saved catalog."}
	}
	return catalogPart{Sum: saved.sum, Size: size, Bytes: saved.bytes[from:min(from+partMax, size)]}, nil
}
