package pgbench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// An act is routine work of a DBA.
type act func(ctx context.Context, s *campaign.Scene, primary *rig.Server) error

// acts returns the faults that a DBA's routine work causes. They do not cancel the clients' sessions. If a commit's
// wait for replication is cancelled, the commit may be lost, as with any synchronous standby.
func (w *Workload) acts() []campaign.Fault {
	const stays, restarts = false, true
	return []campaign.Fault{
		w.harmless("cancel", stays, w.statement("SELECT pg_cancel_backend(pid) FROM pg_stat_replication")),
		w.harmless("terminate", stays, w.statement("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name ~ '^walle'")),
		w.harmless("lock", stays, w.statement(fmt.Sprintf("LOCK pg_proc; SELECT pg_sleep(%v)", max(w.run.Lease.Seconds(), 5)+2))),
		w.harmless("reload", stays, w.reload),
		w.harmless("backup", stays, w.subcommand("backup")),
		w.harmless("stray", stays, w.startStray),
		w.harmless("restart", restarts, w.subcommand("restart")),
		w.harmless("maintain", restarts, w.maintain),
		w.service.Fault("act-plain", w.commitPlainly),
	}
}

// harmless returns a fault that runs an act. The act must succeed without a failover, unless other faults strike at
// the same time.
func (w *Workload) harmless(name string, restarts bool, do act) campaign.Fault {
	return w.service.Fault("act-"+name, func(s *campaign.Scene) (campaign.Strike, error) {
		if !s.Alone {
			ctx, cancel := context.WithTimeout(s.Operator.Context, 15*time.Second)
			defer cancel()
			return campaign.Strike{What: fmt.Sprint("completed: ", do(ctx, s, s.Leader(w.service.Servers)) == nil)}, nil
		}
		ctx, cancel := context.WithTimeout(s.Operator.Context, 3*rig.Patience)
		defer cancel()
		before, startedBefore, err := w.settle(ctx)
		if err != nil {
			return campaign.Strike{}, err
		}
		if err := do(ctx, s, before); err != nil {
			return campaign.Strike{}, err
		}
		after, started, err := w.settle(ctx)
		if err == nil && (after != before || started.Equal(startedBefore) == restarts) {
			err = fmt.Errorf("the primary was %s, started at %v, and is now %s, started at %v", before, startedBefore, after, started)
		}
		return campaign.Strike{What: fmt.Sprint(before, " remains the primary")}, err
	})
}

// settle waits until one server commits, and all others could take over. It returns the primary, and the time at which
// the primary was started.
func (w *Workload) settle(ctx context.Context) (primary *rig.Server, started time.Time, err error) {
	err = rig.Retry(ctx, rig.Patience, func(ctx context.Context) error {
		list, err := w.run.Cluster.Walle(ctx, "postgres", "list", "--json", stream)
		if strings.Count(list, `"ready":true`) < len(w.service.Servers)-1 || !strings.Contains(list, `"role":"primary"`) {
			return errors.Join(err, errors.New("not all servers are ready: "+list))
		}
		primary = w.progress.Leader.Load()
		if primary == nil {
			return errors.New("no server has committed")
		}
		return w.run.Site.Do(ctx, urlOf(primary), rig.Scan("SELECT pg_postmaster_start_time() FROM pg_logical_emit_message(true, '', '')", &started))
	})
	return primary, started, err
}

func (w *Workload) statement(sql string) act {
	return func(ctx context.Context, _ *campaign.Scene, primary *rig.Server) error {
		return w.client(ctx, "psql", "--command", sql, urlOf(primary))
	}
}

func (w *Workload) walle(ctx context.Context, subcommand string) error {
	_, err := w.run.Cluster.Walle(ctx, "postgres", subcommand, stream)
	return err
}

func (w *Workload) subcommand(name string) act {
	return func(ctx context.Context, _ *campaign.Scene, _ *rig.Server) error { return w.walle(ctx, name) }
}

func (w *Workload) reload(ctx context.Context, s *campaign.Scene, primary *rig.Server) error {
	value := fmt.Sprintf("'%dMB'", 5+s.Rand.IntN(50))
	if err := w.run.Site.Do(ctx, urlOf(primary), rig.Exec("ALTER SYSTEM SET work_mem = "+value)); err != nil {
		return err
	}
	family := primary.Family()
	family[:min(1, len(family))].Signal(syscall.SIGHUP)
	return w.run.Site.Await(ctx, urlOf(primary), rig.Holds("SELECT current_setting('work_mem') = "+value))
}

// startStray starts PostgreSQL on a standby's directory before the supervisor, as Debian's service does at boot.
func (w *Workload) startStray(ctx context.Context, s *campaign.Scene, primary *rig.Server) error {
	standby := primary
	for standby == primary {
		standby = campaign.Pick(s, w.service.Servers)
	}
	up, err := standby.Stop()
	defer up()
	if err != nil || !w.isComplete(standby) {
		return err
	}
	data := w.pg.Path(standby.Name)
	_, err = w.pg.Run(ctx, "pg_ctl", "start", "--pgdata", data, "--log", data+".stray", "--options",
		// Without a source of WAL, a hot standby might never admit sessions.
		"-h '' -k "+data+" -c shared_buffers=16MB -c hot_standby=off")
	return err
}

// isComplete reports whether a stopped server's directory is complete, and not in the middle of a rewind or a clone.
func (w *Workload) isComplete(server *rig.Server) bool {
	data := w.pg.Path(server.Name)
	membership, _ := os.ReadFile(data + ".walle/member.json")
	_, noLabel := os.Stat(filepath.Join(data, "backup_label"))
	_, noSignal := os.Stat(filepath.Join(data, "standby.signal"))
	return strings.Contains(string(membership), `"sealed"`) && noLabel != nil && noSignal == nil
}

// maintain stops the primary for longer than its lease, while failovers are paused.
func (w *Workload) maintain(ctx context.Context, s *campaign.Scene, primary *rig.Server) (err error) {
	defer func() {
		err = errors.Join(err, rig.Retry(s.Operator.Context, rig.Patience, func(ctx context.Context) error { return w.walle(ctx, "resume") }))
	}()
	if err := w.walle(ctx, "pause"); err != nil {
		return err
	}
	up, err := primary.Stop()
	s.Wait(s.Lease + time.Second)
	up()
	return errors.Join(err, w.exec(ctx, "SELECT 1"))
}

// commitPlainly runs plain PostgreSQL on a server's directory, without the supervisor, and commits a transaction. The
// supervisor must then refuse the directory, and must not destroy that commit. The operator finally discards the
// commit.
func (w *Workload) commitPlainly(s *campaign.Scene) (campaign.Strike, error) {
	ctx, cancel := context.WithTimeout(s.Operator.Context, 3*rig.Patience)
	defer cancel()
	victim := s.Victim(w.service.Servers)
	up, err := victim.Stop()
	defer up()
	if err != nil || !w.isComplete(victim) {
		return campaign.Strike{What: fmt.Sprint(victim, " has no complete directory")}, err
	}
	data := w.pg.Path(victim.Name)
	hasTable := func(before string) bool {
		cmd := w.pg.Command(ctx, "postgres", "--single", "-D", data, "-c", "shared_buffers=16MB", "postgres")
		cmd.Stdin = strings.NewReader(before + "\nTABLE by_hand\n")
		out, _ := cmd.Output()
		return strings.Contains(string(out), `"committed"`)
	}
	if os.Remove(filepath.Join(data, "standby.signal")) != nil || !hasTable("CREATE TABLE by_hand AS SELECT 'committed'") {
		return campaign.Strike{What: fmt.Sprint(victim, " does not start by itself, and is wiped")}, rig.Remove(data)
	}
	st := campaign.Strike{What: fmt.Sprint(victim, " is refused, and set aside")}
	_, refusal := victim.Host.Run(w.pg.Command(ctx, w.pg.Walle, w.supervisor(victim).Args[1:]...))
	if refusal == nil || !strings.Contains(refusal.Error(), "resolve --use stream") || !hasTable("") {
		return st, fmt.Errorf("%s has not protected a commit of plain PostgreSQL: %v", victim, refusal)
	}
	return st, rig.Retry(ctx, rig.Patience, func(ctx context.Context) error {
		return w.client(ctx, w.pg.Walle, "postgres", "resolve", "--use=stream", "--data", data, "--dsn", s.Cluster.URL(), stream)
	})
}
