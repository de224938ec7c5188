package events

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// Cargo is a workload that fills the disks of a layout with streams before the first fault, so that there is not enough
// room for all the copies that a repair would make. Then it appends a few bytes to each stream in turn. No client of
// the run may be refused for lack of space.
type Cargo struct {
	Percent int64 // how much of each disk to fill

	run      *campaign.Run
	progress *campaign.Progress
	crates   []*crate
}

// A crate is one stream of the cargo.
type crate struct {
	name  string
	large int64 // how many of its first entries are large, with largeEntry bytes each
	tail  int64 // the last entry that is known to be committed
}

const largeEntry, smallEntry = 256 << 10, 16

// entry returns the data of an entry, which does not compress.
func (c *crate) entry(id int64) []byte {
	size := smallEntry
	if id <= c.large {
		size = largeEntry
	}
	data := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, c.name, "/", id))).Read(data) // cannot fail
	return data
}

// Prepare loads streams of 1 to 4 % of a disk, each on the emptiest node of every region. Then it lets the cluster
// choose their members.
func (w *Cargo) Prepare(ctx context.Context, r *campaign.Run) error {
	if r.Nodes.Layout == nil || r.Cluster.Medium() == rig.PlainDirectory {
		return errors.New("the workload cargo needs -layout, and disks of a fixed size, which need root")
	}
	w.run, w.progress = r, r.Track("cargo")
	var release []string
	for i := int64(0); ; i++ {
		members, full, err := w.emptiest()
		if err != nil {
			return err
		}
		if full {
			break
		}
		c := &crate{name: fmt.Sprint("cargo", i+1), large: 1 + r.Nodes.Disk*(1+i%4)/100/largeEntry}
		create := fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s WITH (members = '{%s}')", c.name, strings.Join(members, ","))
		if err := r.Operator(ctx).Anywhere("load "+c.name, rig.Exec(create), w.append(c)); err != nil {
			return err
		}
		w.crates, release = append(w.crates, c), append(release, "ALTER STREAM "+c.name+" RESET (members)")
	}
	if w.crates == nil {
		return fmt.Errorf("there is no room for cargo: give a larger -disk or -fill; %s", r.Fills())
	}
	r.Say("%d streams of cargo; %s", len(w.crates), r.Fills())
	r.DemandSpace()
	for _, sql := range release {
		if err := r.Operator(ctx).Execute(sql); err != nil {
			return err
		}
	}
	if r.Plant(campaign.NoSpace) {
		w.overfill(ctx)
	}
	return nil
}

// overfill plants a fault: one stream grows until the run notices that its appends are refused.
func (w *Cargo) overfill(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, w.run.Patience)
	defer cancel()
	w.crates[0].large = w.run.Nodes.Disk
	for !w.run.Failed() && w.run.Rest(ctx, 1) {
		w.run.Refused("cargo", w.run.Cluster.Nodes[0].Do(ctx, w.append(w.crates[0])))
	}
}

// emptiest returns the node with the emptiest disk in each region, and whether one of these is full enough.
func (w *Cargo) emptiest() (nodes []string, full bool, err error) {
	names, least := map[string]string{}, map[string]int64{}
	for _, n := range w.run.Cluster.Nodes {
		percent, err := n.Disk.PercentUsed()
		if err != nil {
			return nil, false, err
		}
		if region := n.Location.Region; names[region] == "" || percent < least[region] {
			names[region], least[region] = n.Name, percent
		}
	}
	return slices.Sorted(maps.Values(names)), slices.Max(slices.Collect(maps.Values(least))) >= w.Percent, nil
}

// append appends the large entries that a stream still lacks, and a small one.
func (w *Cargo) append(c *crate) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		var tail int64
		claim := "CLAIM STREAM " + c.name + " FORCE"
		if err := conn.QueryRow(ctx, claim).Scan(nil, nil, nil, &tail, nil, nil); err != nil {
			return err
		}
		if tail < c.tail {
			w.run.Fail("%s has lost entries: %d were committed, and a claim has found %d", c.name, c.tail, tail)
		}
		for id := tail + 1; id <= max(tail, c.large)+1; id++ {
			if _, err := conn.Exec(ctx, "INSERT INTO "+c.name+" (entry_id, data) VALUES ($1, $2)", id, c.entry(id)); err != nil {
				return err
			}
			c.tail = id
		}
		return rig.Exec("RELEASE STREAM "+c.name)(ctx, conn)
	}
}

// Work appends to one stream after the other, through any node.
func (w *Cargo) Work(ctx context.Context) {
	random := w.run.Rand("cargo")
	for i := 0; w.run.Rest(ctx, 1); i++ {
		nodes, sent := w.run.Cluster.Members(), w.run.Now()
		switch err := nodes[random.IntN(len(nodes))].Do(ctx, w.append(w.crates[i%len(w.crates)])); {
		case err == nil:
			w.run.Count("appends to cargo", 1)
			w.progress.Succeeded(sent)
		case ctx.Err() == nil:
			w.run.Refused("cargo", err)
		}
	}
}

// Judge appends to each stream once more, and compares all its entries.
func (w *Cargo) Judge(ctx context.Context) (err error) {
	w.run.Say("%s", w.run.Fills())
	for _, c := range w.crates {
		err = errors.Join(err, w.run.Operator(ctx).Anywhere("read "+c.name, w.append(c), c.whole))
	}
	return err
}

func (c *crate) whole(ctx context.Context, conn *pgx.Conn) error {
	var id int64
	var data []byte
	rows, _ := conn.Query(ctx, "SELECT data FROM "+c.name+" ORDER BY entry_id") // any error is also reported by rows
	_, err := pgx.ForEachRow(rows, []any{&data}, func() error {
		id++
		if !bytes.Equal(data, c.entry(id)) {
			return fmt.Errorf("%w: %w: row %d differs", rig.ErrWrong, errIncomplete, id)
		}
		return nil
	})
	if err == nil && id < c.tail {
		return fmt.Errorf("%w: %w: there are %d of %d", rig.ErrWrong, errIncomplete, id, c.tail)
	}
	return err
}
