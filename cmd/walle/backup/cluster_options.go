package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
)

// optionsName is the file that holds the clusterOptions of the newest run. The options are not part of the record,
// because earlier releases would then refuse the backup.
const optionsName = "options"

// clusterOptions has the options of ALTER CLUSTER that differ from their defaults. It leaves out those that name
// something of the former cluster, such as its archive.
type clusterOptions map[string]string

func (c *cluster) options(ctx context.Context) (clusterOptions, error) {
	options := make(clusterOptions)
	for name, query := range map[string]string{
		"purge_interval": "SELECT max(interval_ms) || 'ms' FROM walle.purges",
		"max_backup_age": fmt.Sprintf("SELECT coalesce(max_age_ms || 'ms', '-1') FROM walle.last_backup WHERE max_age_ms IS DISTINCT FROM %d",
			state.DefaultMaxBackupAge.Milliseconds()),
	} {
		var value *string
		err := c.QueryRow(ctx, query).Scan(&value)
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return nil, fmt.Errorf("the cluster's %s: %w", name, err)
		}
		if value != nil {
			options[name] = *value
		}
	}
	return options, nil
}

func readClusterOptions(ctx context.Context, p place.Place) (options clusterOptions, _ error) {
	data, err := p.Get(ctx, optionsName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && json.Unmarshal(data, &options) != nil {
		err = fmt.Errorf("the file %s %w. Remove it to restore without the cluster's options", optionsName, errDamaged)
	}
	return options, err
}

// saveClusterOptions writes the file unless it is up to date.
func saveClusterOptions(ctx context.Context, p place.Place, now clusterOptions) error {
	if saved, err := readClusterOptions(ctx, p); err == nil && maps.Equal(saved, now) {
		return nil
	}
	data, err := json.Marshal(now)
	if err != nil {
		return err
	}
	return p.Put(ctx, optionsName, data)
}

// restoreClusterOptions sets each saved option that still has its default in the cluster.
func (r *restore) restoreClusterOptions(ctx context.Context, saved clusterOptions) error {
	if len(saved) == 0 {
		return nil
	}
	present, err := r.cluster.options(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(saved)) {
		if _, set := present[name]; set {
			continue
		}
		statement := fmt.Sprintf("ALTER CLUSTER SET (%s = %s)", pgx.Identifier{name}.Sanitize(), literal(saved[name]))
		if _, err := r.cluster.Exec(ctx, statement); err != nil {
			return fmt.Errorf("cannot restore the cluster's %s: %w", name, err)
		}
		r.bar.Line(fmt.Sprintf("the cluster's %s is restored", name))
	}
	return nil
}
