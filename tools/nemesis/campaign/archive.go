package campaign

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/seaweedfs"
	"github.com/walle-log/walle/tools/rig"
)

func storeFault(what string, f seaweedfs.Fault) func(*Scene) (Strike, error) {
	return func(s *Scene) (Strike, error) {
		return Strike{What: "the store " + what, Heal: Surely(s.Store.Impose(f))}, nil
	}
}

func slowStore(s *Scene) (Strike, error) {
	delay := s.UpTo(4 * time.Second).Round(time.Millisecond)
	return storeFault(fmt.Sprint("takes ", delay, " longer"), seaweedfs.Fault{Delay: delay})(s)
}

func killStore(s *Scene) (Strike, error) {
	s.Store.Server.Kill()
	return Strike{What: "the store is killed", Heal: func() error { return s.Store.Server.Start(s.Operator.Context) }}, nil
}

// useArchive configures the run's archive in the cluster, and sets the streams' local limits, beyond which entries are
// evicted to the archive. It does nothing if the run has no archive, or has already configured it.
func (r *Run) useArchive(ctx context.Context) (err error) {
	options := "archive_delete_after = '2s'"
	switch {
	case r.ArchiveIn == "" || r.Archive != "":
		return nil
	case r.ArchiveIn == "s3":
		if r.Store, err = r.Site.StartStore(ctx, r.StoreLatency); err != nil {
			return err
		}
		r.Archive = "s3://" + seaweedfs.Bucket + "/nemesis"
		options += ", archive_endpoint = '" + r.Store.Proxy.URL + "'"
	default:
		r.Archive = r.Site.Path("archive")
		if err := os.Mkdir(r.Archive, 0o700); err != nil {
			return err
		}
	}
	statements := []string{fmt.Sprintf("ALTER CLUSTER SET (archive = %s, %s)", literal(r.Archive), options)}
	for _, s := range r.streams {
		statements = append(statements, s.limit()...)
	}
	return r.Operator(ctx).Anywhere("set the archive", rig.Exec(statements...))
}

func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// limit returns the statement that sets the stream's local limit, if it has one.
func (s Stream) limit() []string {
	if s.Local == "" {
		return nil
	}
	return []string{fmt.Sprintf("ALTER STREAM %s SET (%s)", s.Name, s.Local)}
}

// judgeArchive returns an error unless archiving still works after the faults, and the clients have really read from
// the archive. It must run before the workloads' final checks, whose reads would otherwise count as the clients' reads
// from the archive.
func (r *Run) judgeArchive(ctx context.Context) error {
	const (
		behind = `SELECT format('%s has entries %s to %s on its nodes', name, first_local_entry_id, tail_entry_id)
			FROM walle.streams WHERE local_retention_ms > 0 AND first_local_entry_id < tail_entry_id`
		count = "SELECT coalesce(sum(first_local_entry_id - first_entry_id), 0)::bigint FROM walle.streams"
	)
	if r.Archive == "" {
		return nil
	}
	var evicted int64
	o := r.Operator(ctx)
	err := errors.Join(o.Anywhere("count the evicted entries", rig.Scan(count, &evicted)),
		o.Anywhere("old entries are evicted", r.adoptIfForeign, rig.NoRows(behind)))
	r.Count("entries only in the archive", int(evicted))
	met := evicted > 0
	if r.Store != nil {
		traffic := r.Store.Proxy.TakeTraffic()
		r.Say("archive: %d objects written, %d deleted, %d requests of readers", traffic.Puts, traffic.Deletes, traffic.Seeks)
		met = met && traffic.Seeks > 0
	}
	if err == nil && !met && slices.ContainsFunc(r.streams, func(s Stream) bool { return s.Reread }) {
		return errors.New("the archive was not tested: nothing was evicted, or nothing was read from it")
	}
	return err
}

// adoptIfForeign runs ADOPT ARCHIVE if the cluster no longer owns the archive, as "walle status" advises. That can
// happen when faults replace the nodes that are registered in the archive while the other nodes cannot reach the
// store.
func (r *Run) adoptIfForeign(ctx context.Context, conn *pgx.Conn) error {
	foreign, err := rig.Texts(ctx, conn, "SELECT location FROM walle.archive WHERE ownership = 'foreign'")
	if err != nil || len(foreign) == 0 {
		return err
	}
	r.Say("the archive is foreign, and is adopted")
	return rig.Exec("ADOPT ARCHIVE")(ctx, conn)
}
