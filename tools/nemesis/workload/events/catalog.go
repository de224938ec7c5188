package events

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// Catalog has one client that creates streams with an entry, and keeps, renames or drops each. It never uses a name
// twice, so it runs on any release.
type Catalog struct {
	run      *campaign.Run
	progress *campaign.Progress
	exists   map[string]bool // whether a stream with the name exists; only for names about which the client is certain
}

// Prepare has nothing to create.
func (w *Catalog) Prepare(_ context.Context, r *campaign.Run) error {
	w.run, w.progress, w.exists = r, r.Track("new streams"), map[string]bool{}
	return nil
}

// Work runs each round on the next node.
func (w *Catalog) Work(ctx context.Context) {
	for round := 0; w.run.Rest(ctx, 3); round++ {
		name, other := fmt.Sprint("made", round), fmt.Sprint("renamed", round)
		statements := []string{"CREATE STREAM " + name, "CLAIM STREAM " + name, "INSERT INTO " + name + " VALUES ('x')", "RELEASE STREAM " + name}
		kept := name
		switch rand.N(3) {
		case 1:
			statements, kept = append(statements, "ALTER STREAM "+name+" RENAME TO "+other), other
		case 2:
			statements, kept = append(statements, "DROP STREAM "+name), ""
		}
		sent, members := w.run.Now(), w.run.Cluster.Members()
		limited, cancel := context.WithTimeout(ctx, patience)
		err := members[round%len(members)].Do(limited, rig.Exec(statements...))
		cancel()
		if err != nil {
			w.run.Refused("catalog", err)
			continue
		}
		w.exists[name], w.exists[other] = kept == name, kept == other
		w.progress.Succeeded(sent)
	}
}

// Judge looks for each name on every node.
func (w *Catalog) Judge(ctx context.Context) error {
	steps := []rig.Step{rig.Exec("SET read_consistency = 'linearizable'")}
	for name, exists := range w.exists {
		step := rig.Holds("SELECT count(*) = 1 FROM " + name)
		if !exists {
			step = rig.Holds("SELECT count(*) = 0 FROM walle.streams WHERE name = '" + name + "'")
		}
		steps = append(steps, step)
	}
	return w.run.Operator(ctx).Everywhere("find the streams that were made", steps...)
}
