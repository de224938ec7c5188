package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/cmd/walle/output"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
	"github.com/walle-log/walle/server"
)

// recovery is a run of walle recover: it lets a cluster go on without nodes that are lost for good.
type recovery struct {
	dir     string
	certs   string   // directory of the certificates, if the nodes use TLS
	lost    []string // names of the lost nodes
	keep    []string // remaining nodes that the catalog may not know, as keepFlag writes them
	sure    bool
	out     io.Writer
	version string

	store   *store.Store
	self    grpcnet.Peer
	catalog *state.Snapshot
}

// Command returns walle recover. version is the program's.
func Command(version string) *cobra.Command {
	r := recovery{version: version}
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Go on after a majority of the nodes is lost for good",
		Long: `Go on after a majority of the nodes is lost for good.

The catalog of a cluster is on up to five nodes. If a majority of them is lost,
nothing can be changed any more. This command makes the copy in the data
directory of one stopped node count. The other remaining nodes follow that one.

Entries that only the lost nodes had are lost, acknowledged ones among them. The
command first says what remains, and changes nothing without --yes.`,
		Example: `  sudo -u walle walle recover --data /var/lib/walle --lost n2,n3
  sudo -u walle walle recover --data /var/lib/walle --lost n2,n3 --yes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r.out = cmd.OutOrStdout()
			return r.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.dir, "data", "./walle-data/n1", "data `directory` of a node that is stopped")
	f.StringSliceVar(&r.lost, "lost", nil, "the `nodes` that are lost for good, n2,n3")
	f.StringSliceVar(&r.keep, "keep", nil, "the other remaining `nodes`, as this command prints them on their data directories")
	f.StringVar(&r.certs, "certs", "", "`directory` with the certificates, as for walle start")
	f.BoolVar(&r.sure, "yes", false, "change the data directory")
	return cmd
}

func (r *recovery) run(ctx context.Context) (err error) {
	if _, err := store.InspectDir(nil, r.dir); err != nil {
		return err
	}
	if err := server.CheckOwner(r.dir); err != nil {
		return err
	}
	r.store, err = store.Open(store.Config{Dir: r.dir, ReadOnly: !r.sure, ValuesInTables: true, Logger: slog.New(slog.DiscardHandler)})
	if refused, ok := errors.AsType[*store.DirectoryError](err); ok && refused.Kind == store.Locked {
		return fmt.Errorf("%w. Stop the node that runs on it", err)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.store.Close()) }()
	if err := r.read(); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "To keep this node in a recovery on another one, give there: --keep %s\n\n", r.keepFlag())
	if len(r.lost) == 0 {
		fmt.Fprintf(r.out, "This is the data directory of node %s.\nThe nodes of its cluster are %s; the catalog is on %s.\n\nName the nodes that are lost for good: --lost n2,n3\n",
			r.self.Name, r.names(r.nodes()), r.names(r.catalog.System().Nodes()))
		return nil
	}
	lost, err := r.findLost()
	if err != nil {
		return err
	}
	kept, err := parseKeep(r.keep)
	if err != nil {
		return err
	}
	if err := r.checkCopies(slices.Concat(lost, r.outdated(kept))); err != nil {
		return err
	}
	joined, err := r.findJoined(kept, lost)
	if err != nil {
		return err
	}
	if _, known := r.catalog.NodeByID(r.self.ID); !known {
		joined = append(joined, state.Node{ID: r.self.ID, Name: r.self.Name})
	}
	left := r.catalog.Without(lost)
	if left.Catalog {
		return fmt.Errorf("a majority of the nodes with the catalog is left: start them, and run DROP NODE %s FORCE there", quote.Delimited(r.lost[0]))
	}
	if err := r.checkSilent(ctx, lost); err != nil {
		return err
	}
	r.tell(left, joined)
	r.tellUpgrades(lost)
	r.tellRetention()
	r.tellConsumers()
	if !r.sure {
		fmt.Fprint(r.out, "\nNothing is changed yet. To go on without these nodes, run the command again with --yes.\n")
		return nil
	}
	if err := catalog.Recover(r.catalog, r.store, r.self.ID, lost, joined, rand.Uint64()); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "\nStart node %s now, with its usual flags, and the other remaining nodes after it.\n", r.self.Name)
	return nil
}

// read reads the catalog as this node has it.
func (r *recovery) read() error {
	id := r.store.Identity()
	if !id.Formed() {
		return fmt.Errorf("data directory %s belongs to no cluster yet", r.dir)
	}
	r.self = grpcnet.Peer{ID: id.NodeID, Name: id.Name}
	founders, err := server.Founders(r.store)
	if err != nil {
		return err
	}
	r.catalog, err = catalog.Inspect(r.store, r.store, founders)
	if err != nil {
		return fmt.Errorf("the copy of the catalog on node %s is not complete, so use another remaining node: %w", r.self.Name, err)
	}
	return nil
}

// checkCopies returns an error if another remaining node has a newer catalog. Each node saves it soon after a change, and
// those with a replica of it have all changes. A node of an older release may have replicas and no catalog at all.
// The copies of the nodes in useless do not count.
func (r *recovery) checkCopies(useless []replication.NodeID) error {
	if r.catalog.System().Has(r.self.ID) {
		return nil
	}
	better := slices.DeleteFunc(slices.Clone(r.catalog.System().Nodes()), func(n replication.NodeID) bool { return slices.Contains(useless, n) })
	switch {
	case len(better) > 0:
		return fmt.Errorf("node %s keeps no replica of the catalog. Run the command on one of %s", r.self.Name, r.names(better))
	case r.catalog.Version() > 0:
		return nil
	}
	streams, err := r.store.Streams()
	if namesake, ok := r.catalog.Node(r.self.Name); err == nil && (len(streams) == 0 || ok && namesake.ID != r.self.ID) {
		return fmt.Errorf("node %s has not saved the catalog yet. Run the command on another remaining node", r.self.Name)
	}
	return err
}

// findLost finds the nodes that --lost names.
func (r *recovery) findLost() (lost []replication.NodeID, err error) {
	for _, name := range r.lost {
		n, ok := r.catalog.Node(name)
		switch {
		case !ok:
			return nil, fmt.Errorf("--lost %s: there is no such node. The nodes are %s", name, r.names(r.nodes()))
		case n.ID == r.self.ID:
			return nil, fmt.Errorf("--lost %s: that is the node of this data directory", name)
		}
		lost = append(lost, n.ID)
	}
	return lost, nil
}

// checkSilent returns an error if a lost node runs.
func (r *recovery) checkSilent(ctx context.Context, lost []replication.NodeID) error {
	cfg := grpcnet.Config{Self: r.self, Cluster: r.store.Identity().Cluster, Version: r.version, Logger: slog.New(slog.DiscardHandler)}
	if r.certs != "" {
		var err error
		if cfg.Certificates, err = certs.Open(r.certs, r.self.Name, time.Now(), cfg.Logger); err != nil {
			return err
		}
	}
	net, err := grpcnet.Listen(cfg, "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer net.Close()
	for _, id := range lost {
		n, _ := r.catalog.NodeByID(id)
		ask, cancel := context.WithTimeout(ctx, server.MeetTimeout)
		answer, err := net.Hello(ask, n.PeerAddr, grpcnet.Hello{Node: r.self, Cluster: r.store.Identity().Cluster, Version: r.version})
		cancel()
		if errors.Is(err, grpcnet.ErrTLS) {
			return fmt.Errorf("cannot find out whether node %s runs at %s, as --certs should be the same as for walle start: %w", n.Name, n.PeerAddr, err)
		}
		var refusal *grpcnet.Error
		if err == nil && answer.Node.ID == id || errors.As(err, &refusal) {
			return fmt.Errorf("node %s runs at %s. It must not be given up: start the other nodes, and the cluster goes on by itself. "+
				"If its data really are not wanted, stop it first, and remove them", n.Name, n.PeerAddr)
		}
	}
	return nil
}

// tell says what remains without the lost nodes.
func (r *recovery) tell(left state.Left, joined []state.Node) {
	names := strings.Join(r.lost, ", ")
	fmt.Fprintf(r.out, "Without %s, the cluster goes on with the catalog of node %s.\n\n", names, r.self.Name)
	line := func(what, text string) { fmt.Fprintf(r.out, "  %-16s%s\n", what, quote.Line(text)) }
	remaining := r.names(left.Nodes)
	for _, n := range joined {
		remaining += ", " + n.Name
	}
	remaining = strings.TrimPrefix(remaining, ", ")
	line("certain", fmt.Sprintf("Everything on the remaining nodes is kept: %s.", remaining))
	for _, id := range left.Nodes {
		n, _ := r.catalog.NodeByID(id)
		line("", fmt.Sprintf("%s=%016x", n.Name, uint64(id)))
	}
	line("left out", "Any other node, also one that has replaced one of these under the same name.")
	line("", "Run this command without --yes on every other remaining node, and add each --keep that it prints.")
	if len(left.Nodes)+len(joined) > 1 {
		line("waits", fmt.Sprintf("Streams can be used once %s run: any of them may have the newest entries.", remaining))
	}
	if l, ok, err := r.store.Load(replication.SystemStream); err == nil && ok && l.Tail != nil {
		line("may be missing", fmt.Sprintf("changes of streams and nodes after %s", time.UnixMicro(l.Tail.AppendedAt).UTC().Format("2006-01-02 15:04:05 MST")))
	} else if r.catalog.Version() == 0 {
		line("missing", "all names, roles and options: this node has never saved the catalog. If another remaining node has, use that one.")
		line("", "Streams reappear as lost_and_found_ followed by their ids.")
	} else if err == nil && !ok {
		line("may be missing", fmt.Sprintf("changes of streams and nodes after number %d, which this node has saved. Use the remaining node with the greatest number", r.catalog.Version()))
	}
	if n := len(left.Partial); n > 0 {
		line("", fmt.Sprintf("entries of %s, acknowledged ones among them: %s", plural.Count(n, "stream", "streams"), output.ShortList(left.Partial)))
		line("", "Usually the last ones; many more if the remaining replicas were behind, or still copying.")
	}
	if left.LeaseWait > 0 {
		line("claims wait", fmt.Sprintf("for the leases that the lost nodes may have granted: up to %v from the start", left.LeaseWait))
	}
	if n := len(left.Gone); n > 0 {
		line("lost", fmt.Sprintf("%s without a replica on the remaining nodes: %s", plural.Count(n, "stream", "streams"), output.ShortList(left.Gone)))
	}
	line("never again", fmt.Sprintf("%s must not run with their old data. Remove their data directories.", names))
}

// tellUpgrades names the remaining nodes whose release cannot read a recovered catalog.
func (r *recovery) tellUpgrades(lost []replication.NodeID) {
	old := slices.DeleteFunc(r.catalog.OlderThan(state.Version6), func(n replication.NodeID) bool { return slices.Contains(lost, n) })
	if len(old) > 0 {
		fmt.Fprintf(r.out, "  %-16sStart %s with this release: the older one cannot read a recovered catalog.\n", "upgrade", r.names(old))
	}
}

func (r *recovery) nodes() (ids []replication.NodeID) {
	for _, n := range r.catalog.Nodes() {
		ids = append(ids, n.ID)
	}
	return ids
}

func (r *recovery) names(ids []replication.NodeID) string {
	var names []string
	for _, id := range ids {
		if n, ok := r.catalog.NodeByID(id); ok {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
