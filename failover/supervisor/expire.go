package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/ledger"
)

func (c Config) periods() decide.Periods {
	return decide.Periods{Keep: c.Keep, KeepArchived: c.KeepArchived}
}

// expire trims old backups and WAL. A server calls it after every claim and before it appends, because WALLE's disks
// may be too full for an append. A failure is only a warning, because it must not keep a server from leading.
func (s *supervisor) expire(ctx context.Context, w *ledger.Writer) {
	limited, cancel := context.WithTimeout(ctx, checkBackups)
	defer cancel()
	keep, err := s.retention(limited, w.State())
	if err == nil {
		err = w.Expire(limited, keep)
	}
	if err == nil {
		err = w.SetKeeper(keep.Keeper)
	}
	if err != nil {
		err = fmt.Errorf("expire old backups: %w", err)
	}
	if ctx.Err() == nil {
		s.status.warnOf(aboutExpiry, err)
	}
}

// retention returns what has to be kept. It warns if the archive is of no use, or this server's flags do not apply.
func (s *supervisor) retention(ctx context.Context, state decide.State) (ledger.Retention, error) {
	wal, backups, err := s.ledger.Archived(ctx)
	if err != nil {
		return ledger.Retention{}, err
	}
	running := map[string]decide.Periods{}
	for _, other := range s.status.servers() {
		if other.Running() && other.Periods != nil {
			running[other.Name] = *other.Periods
		}
	}
	keeper := state.Keeper.Next(decide.Keeper{Name: s.Name, Periods: s.periods()}, running, wal && backups, time.Now())
	var warnings []string
	if wal != backups {
		warnings = append(warnings, fmt.Sprintf("only one of the streams %[1]s and %[1]s_backups uses the archive, "+
			"so --keep applies: give both a local_retention", s.Stream))
	}
	if keeper.Name != s.Name {
		warnings = append(warnings, describeKeeper(keeper))
	}
	s.status.warn(aboutRetention, warnings...)
	return ledger.Retention{Keeper: keeper, Archived: wal && backups}, nil
}

func describeKeeper(k decide.Keeper) string {
	text := fmt.Sprintf("this server would keep less history, so --keep=%s --keep-archived=%s apply "+
		"until a server with --name=%s runs with less", k.Keep, k.KeepArchived, k.Name)
	if k.Missed.IsZero() {
		return text
	}
	return text + ", or stays away until " + k.Missed.Add(decide.KeeperGrace).Format(time.RFC3339)
}
