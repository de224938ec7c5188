package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
)

// cannotConnectNow is the SQLSTATE that a node returns when it cannot reach a majority.
const cannotConnectNow = "57P03"

// nodeOptions are the flags of walle node.
type nodeOptions struct {
	cluster client.Flags
	force   bool
}

func nodeCommand() *cobra.Command {
	var o nodeOptions
	cmd := &cobra.Command{
		Use:   "node",
		Short: "List, drain and drop the nodes of a cluster",
		Long: `List, drain and drop the nodes of a running cluster. The commands do the same as
the SQL statements ALTER NODE and DROP NODE. A node is added by "walle start --join".`,
		Example: `  walle node list
  walle node drain n3 --dsn 10.0.0.1:7432,10.0.0.2:7432 --certs certs
  walle node drop n3`,
	}
	o.cluster.Register(cmd.PersistentFlags())
	output.Register(cmd.PersistentFlags())
	list := &cobra.Command{Use: "list", Short: "List the nodes", Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return o.list(cmd) }}
	drain := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all replicas of a node to other nodes, and wait until it has none",
		Long: `Move all replicas of a node to other nodes, and wait until it has none. Streams
stay in use meanwhile. If the command is interrupted, the replicas continue to
move: the same command shows the progress again.`,
		RunE: func(cmd *cobra.Command, args []string) error { return o.drain(cmd, args[0]) },
	}
	cancel := &cobra.Command{
		Use:   "cancel NODE",
		Short: "Let a drained node have replicas again",
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.change(cmd, "ALTER NODE "+quoted(args[0])+" CANCEL", nodeState{Node: args[0], State: "active"}, "is active")
		},
	}
	drop := &cobra.Command{
		Use:   "drop NODE",
		Short: "Remove a node from the cluster",
		RunE: func(cmd *cobra.Command, args []string) error {
			statement := "DROP NODE " + quoted(args[0])
			if o.force {
				statement += " FORCE"
			}
			return o.change(cmd, statement, nodeState{Node: args[0], State: "dropped"},
				"was dropped, and must not come back with its old data")
		},
	}
	drop.Flags().BoolVar(&o.force, "force", false, "the node is lost for good: replace its replicas")
	for _, c := range []*cobra.Command{drain, cancel, drop} {
		c.Args = oneNode
	}
	cmd.AddCommand(list, drain, cancel, drop)
	return cmd
}

func oneNode(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("%s needs the name of one node; walle node list shows them", cmd.CommandPath())
	}
	return nil
}

func quoted(name string) string { return pgx.Identifier{name}.Sanitize() }

// nodeState is the outcome of a change of a node.
type nodeState struct {
	Node  string   `json:"node"`
	State string   `json:"state"`
	Void  []string `json:"void_copies,omitempty"` // streams of which the node has a copy that no longer counts
}

// print prints the state as JSON, or the sentence "node NAME predicate".
func (s nodeState) print(cmd *cobra.Command, predicate string) error {
	return output.New(cmd).Result(s, "node "+s.Node+" "+predicate)
}

// change executes a statement, and prints its outcome.
func (o *nodeOptions) change(cmd *cobra.Command, statement string, outcome nodeState, predicate string) error {
	return o.cluster.Session(cmd.Context(), output.Warner(cmd), func(conn *pgx.Conn) error {
		if _, err := conn.Exec(cmd.Context(), statement); err != nil {
			return err
		}
		return outcome.print(cmd, predicate)
	})
}

// draining is the progress of a node that is drained.
type draining struct {
	state    string
	replicas int    // replicas that still have to leave the node
	stuck    int    // replicas for which no other node is available or has room
	noRoom   string // the detail of one replica that waits for free space
	missing  uint64 // entries that are still to be copied
}

const (
	drainEvery = 500 * time.Millisecond
	// stuckTimeout is how long the command waits while no other node can take the replicas. A node that has just
	// joined takes them after a moment.
	stuckTimeout = 5 * time.Second
	// drainQuery is not cheap: the node has to ask each replica that has not moved yet.
	drainQuery = `SELECT coalesce((SELECT state FROM walle.nodes WHERE name = $1), ''),
		count(*), count(*) FILTER (WHERE members IS NULL), coalesce(sum(missing), 0)::bigint,
		coalesce(max(detail) FILTER (WHERE detail LIKE '% of free space%'), '')
		FROM walle.changes WHERE $1 = ANY (old_members)`
)

// tellDrained tells the user what to do next with a drained node. It also lists the node's void copies, which no longer
// count but may hold entries that a recovery has lost. DROP NODE cannot see those copies once the node is stopped.
func tellDrained(cmd *cobra.Command, conn *pgx.Conn, node string) error {
	const query = `SELECT array_agg(DISTINCT stream) FROM walle.replicas
		WHERE node = $1 AND state = 'void' AND stream <> '(catalog)'`
	s := nodeState{Node: node, State: "drained"}
	if err := conn.QueryRow(cmd.Context(), query, node).Scan(&s.Void); err != nil {
		return client.Explain(err)
	}
	advice := "It can be stopped, or removed: walle node drop " + quote.Word(node)
	if len(s.Void) > 0 {
		advice = "It can be stopped. Before you remove it, rescue or discard its void copies, " +
			"which may have entries that a recovery has lost: " + strings.Join(s.Void, ", ")
	}
	return s.print(cmd, "has no replicas. "+advice)
}

// drain starts to drain a node, and shows the progress until it has no replicas.
func (o *nodeOptions) drain(cmd *cobra.Command, node string) error {
	ctx := cmd.Context()
	cfg, err := o.cluster.Config(nil)
	if err != nil {
		return err
	}
	m, err := client.NewMover(ctx, cfg, output.Warner(cmd))
	if err != nil {
		return client.Explain(err)
	}
	defer m.End(ctx)
	if err := m.Do(ctx, func() error { return beginDrain(ctx, m.Conn, node) }); err != nil {
		return client.Explain(err)
	}
	stuckSince := time.Now()
	bar := terminal.NewBar(cmd.ErrOrStderr())
	defer bar.Clear()
	for ; ; backoff.Sleep(ctx, drainEvery) {
		var d draining
		err := m.Do(ctx, func() error {
			return m.QueryRow(ctx, drainQuery, node).Scan(&d.state, &d.replicas, &d.stuck, &d.missing, &d.noRoom)
		})
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("interrupted, but the replicas continue to move. To see the progress: walle node drain %s. To stop it: walle node cancel %[1]s",
				quote.Word(node))
		case client.Code(err) == cannotConnectNow: // the catalog's writer may have stopped a moment ago
			output.Warner(cmd)(client.Explain(err).Error())
			continue
		case err != nil && !m.IsClosed():
			return client.Explain(err)
		case err != nil:
			next, err := client.Connect(ctx, cfg)
			if err != nil {
				return fmt.Errorf("%w\nThe replicas continue to move", client.Explain(err))
			}
			m.Conn = next
			continue
		case d.state == "drained":
			bar.Clear()
			return tellDrained(cmd, m.Conn, node)
		case d.state != "draining":
			return errors.New("the node is not drained any more: another session has changed it")
		case d.replicas == 0 || d.stuck < d.replicas:
			stuckSince = time.Now()
		case time.Since(stuckSince) > stuckTimeout && d.noRoom != "":
			return fmt.Errorf("%s on node %s until other nodes have room: see walle.changes\n%s",
				plural.Count(d.stuck, "replica stays", "replicas stay"), node, d.noRoom)
		case time.Since(stuckSince) > stuckTimeout:
			return fmt.Errorf("%s on node %s, because no other node is available. Add a node with walle start --join, or reduce the replicas of these streams: "+
				"they are in walle.changes", plural.Count(d.stuck, "replica stays", "replicas stay"), node)
		}
		bar.Left(d.missing, plural.Count(d.replicas, "replica", "replicas")+" left")
	}
}

// beginDrain runs ALTER NODE … DRAIN. The statement first begins the drain, and then asks the nodes for their free
// space. If an interrupt cancelled it at once, the user would not learn whether replicas are moving. So the statement
// gets a moment to finish.
func beginDrain(ctx context.Context, conn *pgx.Conn, node string) error {
	const grace = 3 * time.Second
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })()
	_, err := conn.Exec(patient, "ALTER NODE "+quoted(node)+" DRAIN")
	return err
}
