package instance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// limitLabels maps settings to their names in pg_controldata. A standby needs each of these settings to be at
// least as high as the value that the WAL records. That matters because every server starts as a standby, perhaps
// with the configuration from an old base backup.
var limitLabels = map[string]string{
	"max_connections":           "max_connections",
	"max_worker_processes":      "max_worker_processes",
	"max_wal_senders":           "max_wal_senders",
	"max_prepared_transactions": "max_prepared_xacts",
	"max_locks_per_transaction": "max_locks_per_xact",
}

// limits has a value for each of these settings.
type limits map[string]int

// above returns, as name=value, each limit in l that is higher than the same limit in the argument.
func (l limits) above(others limits) (settings []string) {
	for _, name := range slices.Sorted(maps.Keys(l)) {
		if l[name] > others[name] {
			settings = append(settings, fmt.Sprint(name, "=", l[name]))
		}
	}
	return settings
}

func (in *Instance) recordedLimits(ctx context.Context) (limits, error) {
	control, err := in.control(ctx)
	if err != nil {
		return nil, err
	}
	l := limits{}
	for name, label := range limitLabels {
		var value int
		err = errors.Join(err, control.scan(label+" setting:", &value))
		l[name] = value
	}
	return l, err
}

// neededLimits returns the limits with which a standby can start, and those among them that exceed the configuration.
func (in *Instance) neededLimits(ctx context.Context) (needed limits, raised []string, err error) {
	if needed, err = in.recordedLimits(ctx); err != nil {
		return nil, nil, err
	}
	configured := limits{}
	for name := range limitLabels {
		text, err := in.setting(ctx, name)
		if err != nil {
			return nil, nil, err
		}
		var value int
		if _, err := fmt.Sscan(text, &value); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
		configured[name], needed[name] = value, max(needed[name], value)
	}
	return needed, needed.above(configured), nil
}

// Outgrown returns the limits that a primary has raised beyond this server's. Its replay cannot go on until it restarts.
func (s *Server) Outgrown(ctx context.Context) []string {
	recorded, _ := s.in.recordedLimits(ctx) // the next start reports the error
	return recorded.above(s.limits)
}

// LimitsLowered reports whether the configuration has lower limits than the WAL.
func (in *Instance) LimitsLowered(ctx context.Context) bool {
	_, raised, _ := in.neededLimits(ctx) // the next start reports the error
	return len(raised) > 0
}

const keepAllWAL = "wal_keep_size=1000TB"

// RunAlone starts and stops PostgreSQL as a primary without clients. That completes a crash recovery, and records the
// configured limits. It adds to the WAL, and recycles none.
func (in *Instance) RunAlone(ctx context.Context) error {
	if err := in.checkWALLevel(ctx); err != nil {
		return err
	}
	if err := errors.Join(in.forgetOtherStart(), in.releaseStaleLocks("")); err != nil {
		return err
	}
	if err := remove(in.path(standbySignal)); err != nil {
		return err
	}
	err := in.runSingle(ctx, "", keepAllWAL, "wal_log_hints=on", "full_page_writes=on", "fsync=on")
	return errors.Join(err, in.KeepStandby())
}
