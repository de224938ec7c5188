package streams

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig"
)

// judge ends all appends to the stream, reads it back from every node and every disk, and checks the record.
func (s *stream) judge(ctx context.Context) error {
	var tail int64
	var members []string
	r, settle := s.run, rig.Exec("CLAIM STREAM "+s.Name+" FORCE") // after this claim, the log no longer changes
	if s.Shared {
		settle = s.settleShared()
	}
	first := r.Cluster.Members()[0]
	if err := r.insist(ctx, first, rig.Steps(settle, rig.Scan("SELECT coalesce(max(entry_id), 0) FROM "+s.Name, &tail))); err != nil {
		return fmt.Errorf("it cannot be settled any more: %w", err)
	}
	defer s.Check(tail)
	if err := r.insist(ctx, first, s.converged(tail, &members)); err != nil {
		return fmt.Errorf("its replicas are not equal: %w", err)
	}
	for _, n := range r.Cluster.Members() {
		steps := []rig.Step{s.readBack(n, "linearizable", tail), s.readBack(n, "default", tail)}
		if slices.Contains(members, n.Name) {
			steps = append(steps, s.readBack(n, "local", tail), s.verified(tail))
		}
		for _, do := range steps {
			if err := r.insist(ctx, n, do); err != nil {
				return fmt.Errorf("it cannot be read from %s: %w", n, err)
			}
		}
	}
	r.Say("%s: %d entries are read from every node", s.Name, tail)
	return nil
}

// converged checks that every replica reports the whole stream, and lists their nodes.
func (s *stream) converged(tail int64, members *[]string) rig.Step {
	replicas := fmt.Sprintf(" FROM walle.replicas WHERE stream = '%s'", s.Name)
	return rig.Steps(
		rig.NoRows("SELECT format('%s: reached %s, flush %s, commit %s, missing %s', node, reached, flush, commit, missing)"+replicas+
			fmt.Sprintf(" AND (reached AND flush = %[1]d AND commit = %[1]d AND missing = 0) IS NOT TRUE", tail)),
		rig.Holds(fmt.Sprint("SELECT count(*) = ", s.replicas, replicas)),
		rig.Scan("SELECT array_agg(node)"+replicas, members))
}

// readBack reads the whole stream from a node, and compares it with everything that clients saw.
func (s *stream) readBack(n *rig.Node, consistency string, tail int64) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		var archived, first int64
		err := rig.Steps(s.lastArchived(&archived), rig.Exec("SET read_consistency = '"+consistency+"'"),
			rig.Scan("SELECT coalesce(min(entry_id), 0) FROM "+s.Name, &first))(ctx, conn)
		switch allowed, evicts := s.trimmed.Load(), consistency == "local" && archived > 0; {
		case err != nil:
			return err
		case evicts && first == 0 && archived == tail:
			return nil
		case evicts && first > max(archived+1, allowed):
			return fmt.Errorf("it begins with entry %d, and the archive ends with %d", first, archived)
		case !evicts && first > max(1, allowed):
			return fmt.Errorf("%w: it begins with entry %d, although no client asked for a trim beyond %d", rig.ErrWrong, first, allowed)
		}
		c := cursor{stream: s, who: "last reader at " + n.Name, tail: first}
		if _, err := c.read(ctx, conn, s.run.Now); err != nil {
			return err
		}
		if c.tail != tail {
			return fmt.Errorf("a %s read ends at %d, not at %d", consistency, c.tail, tail)
		}
		if s.keyed {
			return readVersions(ctx, conn, s)
		}
		return nil
	}
}

// verified returns a step in which a member reads its own copy from disk, instead of relying on the status that it
// reports.
func (s *stream) verified(tail int64) rig.Step {
	query := fmt.Sprintf("SELECT coalesce(max(entry_id), 0), count(*) FILTER (WHERE status <> 'ok') FROM walle.verify('%s')", s.Name)
	return func(ctx context.Context, conn *pgx.Conn) error {
		var archived, last, bad int64
		err := rig.Steps(s.lastArchived(&archived), rig.Scan(query, &last, &bad))(ctx, conn)
		if err == nil && (max(archived, last) != tail || bad > 0) {
			return fmt.Errorf("the log ends at %d; the copy ends at %d, and %d runs of it are missing or damaged", tail, last, bad)
		}
		return err
	}
}

// lastArchived finds the last archived entry, if the run has an archive. The stream's members may have evicted the
// entries up to that one.
func (s *stream) lastArchived(id *int64) rig.Step {
	if s.run.Archive == "" {
		return rig.Steps()
	}
	return rig.Scan("SELECT coalesce(last_archived_entry_id, 0) FROM walle.streams WHERE name = '"+s.Name+"'", id)
}
