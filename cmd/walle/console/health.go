package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// Statuses of walle.health, which the console also gives to nodes, streams and replicas. They are CSS classes too.
const (
	well     = "well"
	degraded = "degraded"
	down     = "down"
	neutral  = "neutral"
)

// finding is a row of walle.health.
type finding struct{ Status, Problem, Node, Reason, NextStep string }

// Label is the finding's code in words: "Disk slow".
func (f finding) Label() string { return label(f.Problem) }

func label(code string) string {
	if code == "" {
		return ""
	}
	return strings.ToUpper(code[:1]) + strings.ReplaceAll(code[1:], "_", " ")
}

// verdict is the state of the cluster.
type verdict struct {
	Status   string
	Reason   string    // of the worst finding, or why all is well
	Findings []finding // the problems, worst first
}

func readVerdict(ctx context.Context, s *session) (v verdict, err error) {
	rows, err := selectAll[finding](ctx, s,
		"SELECT status, coalesce(problem, ''), coalesce(node, ''), reason, coalesce(next_step, '')\nFROM walle.health")
	if len(rows) == 0 {
		return v, err
	}
	v.Status, v.Reason = rows[0].Status, rows[0].Reason
	v.Findings = slices.DeleteFunc(rows, func(f finding) bool { return f.Problem == "" })
	if slices.ContainsFunc(v.Findings, func(f finding) bool { return f.Problem == "no_majority" }) {
		s.pool.avoid(s.address) // this node may be the one that is cut off
	}
	return v, nil
}

func loadVerdict(ctx context.Context, s *session, _ params) (any, error) {
	return some(readVerdict(ctx, s))
}

// node is a row of walle.nodes.
type node struct {
	Name, Address, Version, State, Region, Zone string
	Alive, KeepsCatalog                         bool
	Streams, FreeBytes                          *int64

	Status, Label string `db:"-"`
}

func listNodes(ctx context.Context, s *session) ([]node, error) {
	nodes, err := selectAll[node](ctx, s,
		`SELECT name, sql_addr, version, state, coalesce(region, ''), coalesce(zone, ''),
       alive, keeps_catalog, streams, free_bytes
FROM walle.nodes ORDER BY region, zone, name`)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, n := range nodes {
		if n.State != "dropped" {
			addresses = append(addresses, n.Address)
		}
	}
	s.pool.learn(addresses, s.conn.PgConn().Conn().RemoteAddr().String())
	return nodes, nil
}

// judge gives a node the status of its worst finding.
func (n *node) judge(findings []finding) {
	i := slices.IndexFunc(findings, func(f finding) bool { return f.Node == n.Name })
	switch {
	case i >= 0 && slices.Contains([]string{"node_down", "node_hung", "disk_hung"}, findings[i].Problem):
		n.Status, n.Label = down, findings[i].Label()
	case i >= 0 && findings[i].Status != well:
		n.Status, n.Label = degraded, findings[i].Label()
	case n.State != "active":
		n.Status, n.Label = neutral, label(n.State)
	case !n.Alive:
		n.Status, n.Label = down, "No answer"
	case i >= 0:
		n.Status, n.Label = neutral, findings[i].Label()
	default:
		n.Status, n.Label = well, "Up"
	}
}

// zone is the nodes of one zone. Its name is empty if they have no location.
type zone struct {
	Name  string
	Nodes []node
}

type healthView struct {
	Verdict verdict
	Zones   []zone
}

// loadHealth shows the verdict even if the nodes cannot be listed, and the other way round.
func loadHealth(ctx context.Context, s *session, _ params) (any, error) {
	var view healthView
	var verdictErr error
	view.Verdict, verdictErr = readVerdict(ctx, s)
	nodes, err := listNodes(ctx, s)
	for _, n := range nodes {
		n.judge(view.Verdict.Findings)
		name := strings.Trim(n.Region+" / "+n.Zone, " /")
		if len(view.Zones) == 0 || view.Zones[len(view.Zones)-1].Name != name {
			view.Zones = append(view.Zones, zone{Name: name})
		}
		last := &view.Zones[len(view.Zones)-1]
		last.Nodes = append(last.Nodes, n)
	}
	return view, cmp.Or(verdictErr, err)
}

// move is a row of walle.changes.
type move struct {
	Stream        string
	From, To      []string
	State, Detail string
	Missing       *int64
	Total         int64 // of all rows, also those beyond the limit
}

func loadMoves(ctx context.Context, s *session, _ params) (any, error) {
	return some(selectAll[move](ctx, s,
		`SELECT stream, old_members, members, state, coalesce(detail, ''), missing, count(*) OVER ()
FROM walle.changes LIMIT 10`))
}
