package backup

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/replication"
)

// workers are the options of a consumer with readers = 'any'. Its deliveries are not saved: after a restore, all entries
// after its position come again.
type workers struct {
	Ordered                                               bool
	TimeoutMS, MaxAttempts, RetryDelayMS, MaxRetryDelayMS int64
}

// options returns those of CREATE CONSUMER.
func (w workers) options() string {
	return fmt.Sprintf("readers = 'any', ordered = %v, timeout = '%dms', max_attempts = %d, "+
		"retry_delay = '%dms', max_retry_delay = '%dms'", w.Ordered, w.TimeoutMS, w.MaxAttempts, w.RetryDelayMS, w.MaxRetryDelayMS)
}

// addWorkers gives the consumers with readers = 'any' their options.
func (c *cluster) addWorkers(ctx context.Context, all consumers) error {
	rows, _ := c.Query(ctx, `SELECT consumer_id, ordered, timeout_ms, max_attempts, retry_delay_ms, max_retry_delay_ms
		FROM walle.consumers WHERE readers = 'any'`)
	byID := make(map[replication.StreamID]workers)
	var id replication.StreamID
	var w workers
	columns := []any{&id, &w.Ordered, &w.TimeoutMS, &w.MaxAttempts, &w.RetryDelayMS, &w.MaxRetryDelayMS}
	_, err := pgx.ForEachRow(rows, columns, func() error {
		byID[id] = w
		return nil
	})
	if hasCode(err, undefinedColumn) { // an older node
		return nil
	}
	for _, list := range all {
		for i := range list {
			list[i].Workers = byID[list[i].ID]
		}
	}
	return err
}
