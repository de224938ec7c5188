package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/internal/plural"
)

// nodesIn counts the nodes in each region.
func (r *restore) nodesIn(ctx context.Context) (map[string]int, error) {
	rows, _ := r.cluster.Query(ctx, "SELECT coalesce(region, '') FROM walle.nodes WHERE state = 'active'")
	regions, err := pgx.CollectRows(rows, pgx.RowTo[string])
	nodes := make(map[string]int)
	for _, region := range regions {
		nodes[region]++
	}
	return nodes, err
}

// fit removes the placement options that the cluster cannot satisfy: a region without nodes, or more replicas than
// nodes.
func (r *restore) fit(j *job, nodes map[string]int) {
	for _, region := range j.Regions {
		if nodes[region] == 0 {
			r.bar.Line(fmt.Sprintf("stream %q was in %q, and no node is in region %s. "+
				"Its replicas may be on all nodes", j.as, j.Regions, region))
			j.Regions = nil
			break
		}
	}
	for i := range j.Consumers {
		r.fitConsumer(j, &j.Consumers[i], nodes)
	}
	if room := nodesAmong(j.Regions, nodes); j.Replicas > room {
		r.bar.Line(fmt.Sprintf("stream %q had %d replicas, and only %s active. "+
			"It gets three, as far as there are nodes", j.as, j.Replicas, plural.Count(room, "node is", "nodes are")))
		j.Replicas = 0
	}
}

// nodesAmong counts the nodes in the given regions, or in all regions if regions is nil.
func nodesAmong(regions []string, nodes map[string]int) (count int) {
	for region, n := range nodes {
		if regions == nil || slices.Contains(regions, region) {
			count += n
		}
	}
	return count
}

const (
	awaitEvery   = 100 * time.Millisecond // the minimum time between two checks of the replicas
	explainEvery = 2 * time.Second        // the time between two checks for nodes that are down
)

// awaitReplicas waits until all replicas of the wanted streams have all entries, except replicas on nodes that are
// down. wanted maps each stream's name to its minimum number of replicas. If awaitReplicas has to wait, it names the
// nodes that are down, and prints the parameter others, which is the error about the remaining streams and may be nil.
func (r *restore) awaitReplicas(ctx context.Context, wanted map[string]int, others error) error {
	r.bar.Clear()
	bar := r.bar.Again()
	defer bar.Clear()
	explained, down := time.Now(), ""
	for {
		began := time.Now()
		missing, err := r.unfinished(ctx, wanted)
		if err != nil {
			return err
		}
		// Do not check a stream again once it was complete, because replicas lag whenever an application appends.
		maps.DeleteFunc(wanted, func(name string, _ int) bool { _, waits := missing[name]; return !waits })
		if len(wanted) == 0 {
			return nil
		}
		if time.Since(explained) > explainEvery {
			if others != nil {
				bar.Line("WARNING: " + others.Error())
			}
			explained, others, down = time.Now(), nil, r.nameDownNodes(ctx, bar, down)
		}
		var left uint64
		for name := range wanted {
			left += missing[name]
		}
		bar.Left(left, count(len(wanted), "stream")+" left to replicate")
		select {
		// Pause so that the nodes spend at most half their time on these queries.
		case <-time.After(max(awaitEvery, time.Since(began))):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nameDownNodes returns the names of the active nodes that are down. It also prints the names, unless they equal the
// parameter told, which holds the names that were printed before.
func (r *restore) nameDownNodes(ctx context.Context, bar *terminal.Bar, told string) (names string) {
	err := r.cluster.QueryRow(ctx, `SELECT coalesce(string_agg(name, ', ' ORDER BY name), '') FROM walle.nodes
		WHERE state = 'active' AND NOT alive`).Scan(&names)
	if err != nil { // the next check of the replicas reports the error
		return told
	}
	if names != "" && names != told {
		bar.Line("WARNING: the entries are restored, but replicas may be waiting for nodes that are down: " + names +
			". Start or replace them. If you interrupt the command, keep the backup, and run the command again later")
	}
	return names
}

// unfinished returns the streams that lack replicas or entries, each with its number of missing entries.
func (r *restore) unfinished(ctx context.Context, wanted map[string]int) (map[string]uint64, error) {
	names, missing := slices.Collect(maps.Keys(wanted)), make(map[string]uint64)
	var name string
	var n uint64
	for _, query := range []string{
		// Ignore a stream that waits for another node, as when a member is drained. It may wait forever.
		`SELECT stream, 0 FROM walle.changes WHERE stream = ANY($1)
			AND NOT (state = 'waiting' AND members IS NULL AND cardinality(old_members) > 1)`,
		`SELECT stream, coalesce(missing + lag, 1) FROM walle.replicas WHERE stream = ANY($1)
			AND (missing > 0 OR lag > 0 OR flush IS NULL) AND node IN (SELECT name FROM walle.nodes WHERE alive)`,
	} {
		rows, _ := r.cluster.Query(ctx, query, names)
		_, err := pgx.ForEachRow(rows, []any{&name, &n}, func() error { missing[name] += n; return nil })
		if err != nil {
			return nil, err
		}
	}
	// While a node was not answering, the cluster may have reverted the change that would copy a stream to it.
	var few []string
	rows, _ := r.cluster.Query(ctx, "SELECT name, replicas FROM walle.streams WHERE name = ANY($1)", names)
	_, err := pgx.ForEachRow(rows, []any{&name, &n}, func() error {
		if _, waits := missing[name]; !waits && int(n) < wanted[name] {
			missing[name], few = 0, append(few, name)
		}
		return nil
	})
	for i := 0; err == nil && i < len(few); i++ {
		_, err = r.cluster.Exec(ctx,
			fmt.Sprintf("ALTER STREAM %s SET (replicas = %d)", qualified(few[i]), wanted[few[i]]))
	}
	return missing, err
}
