package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

const (
	// pieceEntries is how many entries are verified at a time.
	pieceEntries = 1 << 16
	// A replica reports its entries in ranges, called runs. Each run comes with a chain: a checksum of all entries up
	// to the run's end. A run ends at every multiple of runBorder, so that the chains of different replicas can be
	// compared there.
	runBorder = 1 << 12
	// commitTimeout is how long to wait until a member knows that the entries are
	// committed.
	commitTimeout = 5 * time.Second
)

// clusterVerifier verifies the replicas of a cluster.
type clusterVerifier struct {
	report *report
	nodes  map[string]*pgx.Conn // by name; nil if it cannot be reached
	few    []client.FewCopies
}

// clusterStream is the state of a stream at the beginning of the run.
type clusterStream struct {
	name        string
	id          uint64
	members     []string
	first, tail int64
	local       int64 // the first entry on the members; those before it are in the archive
}

// literal returns the name as an argument of walle.verify().
func (s clusterStream) literal() string {
	return "'" + strings.ReplaceAll(pgx.Identifier{s.name}.Sanitize(), "'", "''") + "'"
}

func verifyCluster(ctx context.Context, o options, r *report) error {
	r.began = time.Now()
	cfg, err := o.cluster.Config(nil)
	if err != nil {
		return err
	}
	v := &clusterVerifier{report: r, nodes: make(map[string]*pgx.Conn)}
	defer v.close()
	streams, err := v.open(ctx, cfg)
	if err != nil {
		return err
	}
	streams, err = choose(streams, o.streams, "cluster", func(s clusterStream) (string, uint64) { return s.name, s.id })
	if err != nil {
		return err
	}
	chosen := func(name string) bool {
		return len(o.streams) == 0 || slices.ContainsFunc(streams, func(s clusterStream) bool { return s.name == name })
	}
	for _, f := range v.few {
		if chosen(f.Stream) {
			r.unread("stream %q has %d of its %d copies: see walle.changes", f.Stream, f.Copies, f.Factor)
		}
	}
	var total uint64
	for _, s := range streams {
		total += uint64(max(0, s.tail-s.first+1))
	}
	r.bar.Start(0, total)
	for _, s := range streams {
		if err := v.stream(ctx, s); err != nil {
			return err
		}
		r.Streams++
	}
	if err := v.archives(ctx, cfg, streams); err != nil {
		r.unread("the archive: %v", err)
	}
	for _, node := range slices.Sorted(maps.Keys(v.nodes)) {
		if v.nodes[node] != nil {
			v.rest(ctx, node, chosen)
		}
	}
	if err := v.checkNames(ctx, cfg, streams); err != nil {
		r.unread("it is not known whether streams were renamed meanwhile: %v", err)
	}
	return nil
}

// open asks a node for all nodes and streams, and connects to the nodes.
func (v *clusterVerifier) open(ctx context.Context, cfg *pgx.ConnConfig) ([]clusterStream, error) {
	conn, err := client.Connect(ctx, cfg)
	if err != nil {
		return nil, client.Explain(err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	if err := client.ReadsAll(ctx, conn); err != nil {
		return nil, err
	}
	if v.few, err = client.WithFewCopies(ctx, conn); err != nil {
		v.report.unread("it is not known whether all streams have their copies: %v", err)
	}
	rows, _ := conn.Query(ctx, "SELECT "+client.NodeColumns+" FROM walle.nodes ORDER BY name")
	nodes, err := pgx.CollectRows(rows, pgx.RowToStructByPos[client.Node])
	if err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	for _, n := range nodes {
		if n.Addr == "" {
			v.report.unread("node %s has not said yet where clients reach it", n.Name)
		} else if v.nodes[n.Name], _, err = n.Reach(ctx, cfg); err != nil {
			v.report.unread("node %s cannot be reached: %v", n.Name, err)
		}
	}
	local, err := localFirsts(ctx, conn, 0)
	if err != nil {
		return nil, fmt.Errorf("list the streams: %w", err)
	}
	rows, _ = conn.Query(ctx, "SELECT name, stream_id, members, first_entry_id, tail_entry_id FROM walle.streams ORDER BY name")
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (s clusterStream, err error) {
		var first, tail *int64
		err = row.Scan(&s.name, &s.id, &s.members, &first, &tail)
		if err == nil && (first == nil || tail == nil) {
			v.report.unread("stream %q: no member says what is committed", s.name)
			s.first, s.local = 1, 1 // with a tail of 0, there is nothing to verify
			return s, nil
		}
		if err == nil {
			s.first, s.local, s.tail = *first, max(*first, local[s.id]), *tail
		}
		return s, err
	})
}

func (v *clusterVerifier) close() {
	for _, conn := range v.nodes {
		if conn != nil {
			conn.Close(context.Background())
		}
	}
}

// stream verifies the replicas of one stream, piece by piece.
func (v *clusterVerifier) stream(ctx context.Context, s clusterStream) error {
	agreed := s.local - 1 // up to here everything that could be compared is equal
	for from := s.local; from <= s.tail; from += pieceEntries {
		to := min(s.tail, from+pieceEntries-1)
		copies := v.ask(ctx, s, from, to, runBorder)
		if ctx.Err() != nil {
			return unverified("stopped at %.0f %%", v.report.bar.Part()*100)
		}
		for _, node := range slices.Sorted(maps.Keys(copies)) {
			v.judge(s, node, to, copies[node])
		}
		v.report.Entries += uint64(to - from + 1)
		v.report.bar.Add(uint64(to-from+1), fmt.Sprintf("stream %q, entry %d", s.name, to))
		if at, ok := difference(copies); ok {
			return v.tellDifference(ctx, s, agreed+1, at)
		}
		agreed = to
	}
	return nil
}

// copied is a node's answer about entries of its replica.
type copied struct {
	runs []verifiedRun
	err  error
}

// verifiedRun is a row of walle.verify().
type verifiedRun struct {
	First, Last   int64
	Status        string
	Chain, Detail *string
}

// statusLeft is the Status of entries that were evicted or trimmed since the run began. No node reports it.
const statusLeft = "left"

// ask makes all reachable members verify the entries from..to.
func (v *clusterVerifier) ask(ctx context.Context, s clusterStream, from, to, border int64) map[string]copied {
	var mu sync.Mutex
	var running sync.WaitGroup
	copies := make(map[string]copied)
	for _, node := range s.members {
		conn := v.nodes[node]
		if conn == nil {
			continue
		}
		running.Go(func() {
			runs, err := askNode(ctx, conn, s, from, to, border)
			mu.Lock()
			defer mu.Unlock()
			copies[node] = copied{runs, err}
		})
	}
	running.Wait()
	return copies
}

// askNode asks one node. It asks again while the node does not know that all entries are
// committed.
func askNode(ctx context.Context, conn *pgx.Conn, s clusterStream, from, to, border int64) (runs []verifiedRun, err error) {
	text := fmt.Sprintf("SELECT * FROM (SELECT first_entry_id, entry_id, status, chain, detail FROM walle.verify(%s, %d) WHERE entry_id >= $1 AND entry_id <= $2) v", s.literal(), border)
	end := time.Now().Add(commitTimeout)
	pause := time.NewTicker(100 * time.Millisecond)
	defer pause.Stop()
	for {
		rows, _ := conn.Query(ctx, text, from, to)
		more, err := pgx.CollectRows(rows, pgx.RowToStructByPos[verifiedRun])
		runs = append(runs, more...)
		if n := len(more); n > 0 {
			from = more[n-1].Last + 1
		}
		if err == nil && from <= to {
			var local map[uint64]int64
			if local, err = localFirsts(ctx, conn, s.id); local[s.id] > to {
				return append(runs, verifiedRun{First: from, Last: to, Status: statusLeft}), err
			}
		}
		if err != nil || from > to || time.Now().After(end) {
			return runs, err
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return runs, ctx.Err()
		}
	}
}

// judge reports the damage of one replica.
func (v *clusterVerifier) judge(s clusterStream, node string, to int64, c copied) {
	var pg *pgconn.PgError
	switch {
	case errors.As(c.err, &pg) && pg.Code == dataCorrupted:
		v.report.damage(finding{Stream: s.name, StreamID: s.id, Node: node,
			What: cmp.Or(pg.Detail, pg.Message), Hint: pg.Hint})
	case errors.As(c.err, &pg):
		v.report.unread("stream %q on node %s: %s", s.name, node, pg.Message)
	case c.err != nil:
		v.report.unread("node %s is gone: %v", node, c.err)
		v.nodes[node] = nil
	}
	last := int64(0)
	for _, r := range c.runs {
		last = r.Last
		v.judgeRun(s, node, r)
	}
	if c.err == nil && last < to {
		v.report.unread("stream %q: node %s does not know that entries %d to %d are committed", s.name, node, max(last+1, s.local), to)
	}
}

func (v *clusterVerifier) judgeRun(s clusterStream, node string, r verifiedRun) {
	switch r.Status {
	case "ok", statusLeft:
	case "gap":
		v.report.unread("stream %q: node %s lacks entries %d to %d, and fetches them unless its disk is full", s.name, node, r.First, r.Last)
	default:
		f := finding{Stream: s.name, StreamID: s.id, Node: node, First: uint64(r.First), Last: uint64(r.Last),
			What: *cmp.Or(r.Detail, &r.Status),
			Hint: "The node is fetching them from other members now, if there are any: verify the stream once more."}
		if r.First == 0 {
			f.Hint = "The replica takes no part any more. Move it to another node, or drain this one."
		}
		v.report.damage(f)
	}
}

// difference returns the lowest entry at which the chains of two replicas differ.
func difference(copies map[string]copied) (at int64, ok bool) {
	chains := make(map[int64]string)
	for _, c := range copies {
		for _, r := range c.runs {
			if r.Chain == nil {
				continue
			}
			if other, there := chains[r.Last]; !there {
				chains[r.Last] = *r.Chain
			} else if other != *r.Chain && (!ok || r.Last < at) {
				at, ok = r.Last, true
			}
		}
	}
	return at, ok
}

// tellDifference finds and reports the first of the entries from..to that differs between
// replicas.
func (v *clusterVerifier) tellDifference(ctx context.Context, s clusterStream, from, to int64) error {
	from = max(from, to-to%runBorder-runBorder)
	copies := v.ask(ctx, s, from, to, 1)
	at, ok := difference(copies)
	if !ok {
		at = to
	}
	var says []string
	for _, node := range slices.Sorted(maps.Keys(copies)) {
		for _, r := range copies[node].runs {
			if r.Last == at && r.Chain != nil {
				says = append(says, node+" has "+*r.Chain)
			}
		}
	}
	v.report.damage(finding{Stream: s.name, StreamID: s.id, First: uint64(at), Last: uint64(at),
		What: "the replicas differ: by their chains up to this entry, " + strings.Join(says, ", "),
		Hint: "This is no damage of a disk. Stop writing to the stream, keep the data directories of all its members, and report it."})
	return ctx.Err()
}
