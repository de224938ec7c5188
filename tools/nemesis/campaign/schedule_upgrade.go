package campaign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/tools/rig"
)

// Upgrade takes the nodes from the program Config.Old to this source tree's, one at a time. They are upgraded and
// rolled back first: all of them if the old cluster version can be held, and otherwise all but one. Clients have to make
// progress after each step, and until the last one an upgraded node has to refuse new formats. A cluster that was too old
// for the run's archive gets it in the end.
func Upgrade(ctx context.Context, s *Scene) error {
	type step struct {
		node    *rig.Node
		program string
		flags   []string
	}
	canHold := s.Version >= state.Version6
	var up, back, all []step
	for i, n := range s.Cluster.Members() {
		trial := step{n, s.Nodes.Program, n.Flags}
		if canHold {
			trial.flags = append(slices.Clip(n.Flags), fmt.Sprint("--max-cluster-version=", s.Version))
		}
		if canHold || i > 0 {
			up, back = append(up, trial), slices.Insert(back, 0, step{n, s.Old, n.Flags})
		}
		all = append(all, step{n, s.Nodes.Program, n.Flags})
	}
	defer s.meanwhile(ctx)()
	steps := slices.Concat(up, back, all)
	for i, step := range steps {
		// Every second node is killed: each program has to go on with what the other leaves after a crash.
		if err := s.install(step.node, step.program, step.flags, i%2 == 1); err != nil {
			return err
		}
		check := rig.Exec("SELECT count(*) FROM walle.streams")
		if i == len(steps)-1 {
			check = rig.Holds(fmt.Sprintf("SELECT min(cluster_version) = %d FROM walle.nodes", state.VersionNewest))
		} else if step.program == s.Nodes.Program && s.Version < state.VersionNewest {
			check = s.refusesNewFormats
		}
		if err := s.Operator.Insist("restart", func() error { return s.Operator.on(step.node, check) }); err != nil {
			return err
		}
		s.Say("%s runs %s", step.node, step.program)
		if err := s.awaitProgress(ctx, 3); err != nil {
			return err
		}
	}
	return s.useArchive(ctx)
}

// install restarts a node with another program.
func (s *Scene) install(n *rig.Node, program string, flags []string, kill bool) error {
	if kill {
		defer n.Kill()()
	}
	up, err := n.Stop()
	n.Program, n.Flags = program, flags
	up()
	return err
}

// refusesNewFormats checks that an upgraded node refuses what the others cannot read yet, and says why.
func (s *Scene) refusesNewFormats(ctx context.Context, conn *pgx.Conn) error {
	sql := "ALTER CLUSTER SET (archive = " + literal(s.Site.Path("archive")) + ")"
	if s.Version >= state.Version7 {
		sql = "CREATE STREAM relayed (k int) WITH (writers = 'any', key = 'k', retries = 'row')"
	}
	if s.Version >= state.Version8 {
		sql = "CREATE STREAM regional WITH (independent = true)"
	}
	if s.Version >= state.Version9 {
		sql = "ALTER ROLE walle SET max_stored_bytes = '1GB'"
	}
	if s.Version >= state.Version10 {
		sql = "CREATE TABLE numbered (id bigserial PRIMARY KEY)"
	}
	if s.Version >= state.Version11 {
		if err := s.countsInOldFormat(ctx, conn); err != nil {
			return err
		}
		sql = "CREATE TABLE paired (a int, b int, UNIQUE (a, b))"
	}
	_, err := conn.Exec(ctx, sql)
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if ok && refusal.Code == "0A000" && (strings.HasPrefix(refusal.Hint, "Upgrade ") || strings.Contains(refusal.Hint, "--max-cluster-version")) {
		return nil
	}
	return fmt.Errorf("it does not refuse %q with the nodes to upgrade: %w", sql, cmp.Or(err, rig.ErrWrong))
}

// countsInOldFormat moves a counter, which state.Version12 stores differently. The old program has to read it after the
// rollback.
func (s *Scene) countsInOldFormat(ctx context.Context, conn *pgx.Conn) error {
	for _, sql := range []string{
		"CREATE TABLE IF NOT EXISTS numbered (id bigserial PRIMARY KEY)",
		"SELECT setval('numbered_id_seq', nextval('numbered_id_seq') + 100)",
		"INSERT INTO numbered VALUES (DEFAULT)",
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	return rig.Holds(fmt.Sprintf("SELECT max(cluster_version) = %d FROM walle.nodes", s.Version))(ctx, conn)
}
