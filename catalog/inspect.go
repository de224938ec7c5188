package catalog

import (
	"fmt"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Inspect returns the newest catalog that can be read from a data directory. It is for tools that read the directory
// while no node runs on it. With an error it still returns a snapshot, which may be outdated.
func Inspect(meta Meta, storage node.Storage, founders []state.Node) (*state.Snapshot, error) {
	f, err := (&Catalog{cfg: Config{Meta: meta, Founders: founders}}).load()
	if err != nil {
		return state.NewFold(founders).Snapshot(), err
	}
	loaded, ok, err := storage.Load(replication.SystemStream)
	if err != nil || !ok || f.Now().Version() >= loaded.Commit || f.Now().VoidsSystem(loaded.State) {
		return f.Snapshot(), err
	}
	if first := loaded.State.First; f.Now().Version()+1 < first {
		return f.Snapshot(), fmt.Errorf("entries %d..%d of the system stream were trimmed while this node was absent, and it has not fetched a newer catalog yet", f.Now().Version()+1, first-1)
	}
	scan := storage.Scan(node.ScanRequest{Stream: replication.SystemStream, From: f.Now().Version() + 1, To: loaded.Commit})
	for scan.Next() && err == nil {
		_, _, _, err = f.Apply(scan.Entry())
	}
	if err == nil {
		err = scan.Err()
	}
	if cerr := scan.Close(); err == nil {
		err = cerr
	}
	if err == nil && f.Now().Version() < loaded.Commit {
		err = fmt.Errorf("entries %d..%d of the system stream are not here", f.Now().Version()+1, loaded.Commit)
	}
	return f.Snapshot(), err
}
