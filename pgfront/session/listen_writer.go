package session

import (
	"context"
	"encoding/json"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/pgfront/cluster"
)

// writerFeed tells a listener which client is the writer of its stream.
type writerFeed struct {
	*listener
	watch *status.WriterWatch
	told  status.Writer
}

// followWriter notifies the client of the present writer, and returns the feed for the changes.
func (l *listener) followWriter(ctx context.Context) (feed, error) {
	watch, err := l.session.node.cfg.Engine.Status.WatchWriter(ctx, l.desc.ID, l.desc.Config)
	if err != nil {
		return nil, err
	}
	f := &writerFeed{listener: l, watch: watch}
	f.tell(watch.Writer())
	return f.next, nil
}

func (f *writerFeed) next(ctx context.Context) error {
	cfg := f.session.node.cfg
	if err := f.watch.Update(ctx, f.desc.Config); err != nil {
		return err
	}
	var writer status.Writer
	var err error
	if now, exists := cfg.Catalog.Snapshot().StreamByID(f.desc.ID); exists {
		f.desc.Config, writer = now.Config, f.watch.Writer()
	} else {
		err = &engine.Error{Op: "listen", Stream: f.desc.ID, Kind: engine.KindNoStream}
	}
	if writer.Claim != f.told.Claim {
		f.tell(writer)
	}
	return err
}

func (f *writerFeed) tell(w status.Writer) {
	f.told = w
	if w.Claim.IsZero() {
		f.notify("{}")
		return
	}
	payload, _ := json.Marshal(struct { // encoding numbers and strings cannot fail
		Term   uint64 `json:"term"`
		Writer string `json:"writer"`
		Node   string `json:"node"`
	}{uint64(w.Term), w.Name, cluster.NodeName(f.session.node.cfg.Catalog.Snapshot(), w.Node)})
	f.notify(string(payload))
}
