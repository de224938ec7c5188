package catalog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// installSnapshot continues from the catalog that another node has saved, because the next entries of the
// system stream were trimmed: this node is new, or was absent for long. first is the lowest entry that
// is left.
//
// The node then catches up as after a start. So it makes no replica that only this saved catalog lists.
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
	u.dropped = append(u.dropped, f.Now().DroppedSince(u.fold.Now(), c.cfg.Engine.Stored())...)
	u.fold, u.hosting = f, false
	c.waiting.abandon()
	return c.applySystemConfig(f.Now().System())
}

// fetch returns the saved catalog of another node, of version least or later.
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

// partMax is how much of a saved catalog one answer has, so that it does not hold up the messages of
// streams for long.
const partMax = 1 << 20

// fetchFrom returns the saved catalog of a node, which sends it in parts.
func (u *updater) fetchFrom(ctx context.Context, n replication.NodeID) (*state.Fold, error) {
	var whole []byte
	var sum uint64
	for {
		answer, err := u.fetchPart(ctx, n, len(whole))
		if err != nil {
			return nil, err
		}
		d := codec.NewDecoder(answer)
		now, size := d.Fixed64(), d.Uvarint()
		if !d.More() {
			return nil, state.ErrMalformed
		}
		if len(whole) > 0 && now != sum { // the node has saved a newer one
			whole = nil
			continue
		}
		sum, whole = now, append(whole, d.Rest()...)
		if uint64(len(whole)) < size {
			continue
		}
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

func (u *updater) fetchPart(ctx context.Context, n replication.NodeID, from int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, err := u.catalog.cfg.Peers.Call(ctx, n, rpc.Fetch, binary.AppendUvarint(nil, uint64(from)))
	return body, engine.FromPeer(err)
}

// serveFetch sends a part of the saved catalog:
//
//	request  | offset uvarint |      answer  | checksum of the whole 8 | its size uvarint | part … |
func (c *Catalog) serveFetch(_ context.Context, body []byte) ([]byte, error) {
	from, width := binary.Uvarint(body)
	whole, ok, err := c.cfg.Meta.Meta(metaFold)
	switch {
	case err != nil:
		return nil, err
	case width <= 0 || width < len(body) || !ok || from >= uint64(len(whole)):
		return nil, &engine.Error{Op: "fetch", Kind: engine.KindInvalid, Detail: "There is no such part of a saved catalog."}
	}
	answer := binary.LittleEndian.AppendUint64(nil, xxhash.Sum64(whole))
	answer = binary.AppendUvarint(answer, uint64(len(whole)))
	return append(answer, whole[from:min(from+partMax, uint64(len(whole)))]...), nil
}
