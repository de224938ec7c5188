package admin

import (
	"context"
	"math"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// restoreQueue runs CREATE CONSUMER with the option queue, which carries a saved queue state. The consumer stays paused
// until that state is loaded, because otherwise workers would receive finished entries again. If the statement fails
// halfway, it can be repeated.
func restoreQueue(ctx context.Context, s Session, stmt *sql.CreateConsumer, req consumer.CreateRequest) error {
	saved, err := readSaved(stmt, req.Workers)
	if err != nil {
		return err
	}
	resume := req.Workers.Paused != state.On
	req.Workers.Paused, req.IfNotExists = state.On, true
	d, created, err := createConsumer(ctx, s, req)
	if err != nil {
		return err
	}
	isUnfinished := d.HasWorkers() && d.Consumer.Stream == req.Stream.ID && d.Consumer.Workers.Paused == state.On
	if !created && (!isUnfinished || s.MustOwn(d) != nil) {
		return pgerror.Newf(pgerrcode.DuplicateObject, "consumer \"%s\" already exists", req.Name)
	}
	loaded, err := s.Cluster().Dispatch.Load(ctx, d, saved)
	if err != nil || !resume {
		return err
	}
	if !created && !loaded { // an operator may have paused the consumer since it was loaded
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "consumer \"%s\" has its state already, and stays paused", d.Name).
			WithHint("To go on, use ALTER CONSUMER %s RESUME.", quote.Name(d.Name)))
		return nil
	}
	_, err = s.Cluster().Catalog.Statements.AlterStream(ctx,
		alteration{Name: d.Name, Consumer: true, Flow: state.Flow{Paused: state.Off}, Guard: s.MustOwn})
	return judgeUnheard(err)
}

// readSaved reads the options queue and queue_tail.
func readSaved(stmt *sql.CreateConsumer, options *state.Workers) (saved dispatch.Saved, err error) {
	saved.Tail = math.MaxInt64
	for _, opt := range stmt.Options {
		switch opt.Name {
		case "queue":
			if saved.Snapshot, err = dispatch.ParseSaved(opt.Value, options); err != nil {
				return saved, sql.OptionError(stmt, opt, "option \"queue\" is not the state of such a consumer in walle.queues")
			}
		case "queue_tail":
			tail, err := strconv.ParseUint(opt.Value, 10, 63)
			if err != nil {
				return saved, sql.InvalidValue(stmt, opt, "It is an entry_id.")
			}
			saved.Tail = replication.EntryID(tail)
		}
	}
	return saved, nil
}
