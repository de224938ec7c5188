package admin

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// WaitMax is the longest timeout, delay or wait of a worker.
const WaitMax = 30 * 24 * time.Hour

// attemptsMax is the highest max_attempts or max_in_flight.
const attemptsMax = 1_000_000_000

// retryOptions are the options of a consumer with workers that ALTER can change.
var retryOptions = map[string]streamOption{
	"timeout": option(waitOption, state.DefaultRetries().Timeout, ofAll,
		func(a *alteration, v time.Duration) { a.Retries.Timeout = v }),
	"max_attempts": option(attemptsOption, state.DefaultRetries().MaxAttempts, ofAll,
		func(a *alteration, v int) { a.Retries.MaxAttempts = v }),
	"retry_delay": option(waitOption, state.DefaultRetries().Delay, ofAll,
		func(a *alteration, v time.Duration) { a.Retries.Delay = v }),
	"max_retry_delay": option(waitOption, state.DefaultRetries().MaxDelay, ofAll,
		func(a *alteration, v time.Duration) { a.Retries.MaxDelay = v }),
	"retry_for":     option(waitOption, state.NoLimit, ofAll, func(a *alteration, v time.Duration) { a.Retries.For = v }),
	"max_in_flight": option(attemptsOption, state.NoLimit, ofAll, func(a *alteration, v int) { a.Flow.MaxInFlight = v }),
	"paused":        option(flagOption, false, ofAll, func(a *alteration, v bool) { a.Flow.Paused = state.SwitchTo(v) }),
}

// isWorkerOption reports whether an option either gives a consumer workers, or applies only to a consumer with workers.
func isWorkerOption(opt sql.Option) bool {
	_, retries := retryOptions[opt.Name]
	return retries || slices.Contains([]string{"readers", "ordered", "due", "queue", "queue_tail"}, opt.Name)
}

// readWorkers reads the options of CREATE CONSUMER that concern workers. It returns nil for a consumer with one reader.
func readWorkers(stmt *sql.CreateConsumer, stream state.Desc) (w *state.Workers, err error) {
	_, keyed := stream.Schema.KeyIndex()
	if slices.ContainsFunc(stmt.Options, func(o sql.Option) bool { return o.Name == "readers" && o.Value == "any" }) {
		w = &state.Workers{Ordered: keyed && !hasOption(stmt, "due"), Retries: state.DefaultRetries()}
	}
	for _, opt := range stmt.Options {
		switch {
		case opt.Name == "readers" && w == nil && opt.Value != "one":
			err = sql.InvalidValue(stmt, opt, "It is 'one', the session that has claimed the consumer, or 'any'.")
		case opt.Name == "readers" || !isWorkerOption(opt):
		case w == nil:
			err = sql.OptionError(stmt, opt, fmt.Sprintf("option \"%s\" needs readers = 'any'", opt.Name))
		case opt.Name == "ordered":
			if w.Ordered, err = flagOption(stmt, opt); w.Ordered && !keyed {
				err = sql.OptionError(stmt, opt, "option \"ordered\" needs a stream with a key")
			}
		case opt.Name == "due":
			w.Due, err = dueColumn(stream, opt)
		case opt.Name == "queue", opt.Name == "queue_tail": // see readSaved
		default:
			var a alteration
			err = retryOptions[opt.Name].set(&a, stmt, opt)
			w = w.With(a.Retries, a.Flow)
		}
		if err != nil {
			return nil, err
		}
	}
	if w != nil && w.Ordered && w.Due != 0 {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "a consumer with the option \"due\" cannot be ordered").
			WithDetail("An entry that is due next year would hold up all later ones of its key.").WithHint("Leave \"ordered\" out.")
	}
	return w, nil
}

// noticeRetries tells the client how long a new consumer takes to give up on an entry if every attempt fails
// immediately.
func noticeRetries(s Session, d state.Desc) {
	r, seconds := d.Consumer.Workers.Retries, 0.0
	for attempt := 1; attempt < r.MaxAttempts; attempt++ {
		delay := r.DelayAfter(attempt)
		if delay >= r.MaxDelay {
			seconds += delay.Seconds() * float64(r.MaxAttempts-attempt)
			break
		}
		seconds += delay.Seconds()
	}
	after := plural.Count(r.MaxAttempts, "attempt", "attempts")
	switch {
	case r.For.Seconds() > seconds:
		after = "it has failed for " + ageText(r.For)
	case seconds > WaitMax.Seconds():
		after += fmt.Sprintf(", about %.0f days", seconds/(24*60*60))
	case seconds > 0:
		after += ", about " + time.Duration(seconds*float64(time.Second)).Round(time.Millisecond).String()
	}
	notice := pgerror.Newf(pgerrcode.SuccessfulCompletion, "consumer \"%s\" parks a failing entry after %s", d.Name, after)
	if r == state.DefaultRetries() {
		notice = notice.WithHint("To outlast an outage, use ALTER CONSUMER %s SET (retry_for = '1d').", quote.Name(d.Name))
	}
	s.Notice("NOTICE", notice)
}

func attemptsOption(stmt sql.Statement, opt sql.Option) (int, error) {
	n, err := strconv.Atoi(opt.Value)
	if err != nil || n < 1 || n > attemptsMax {
		return 0, sql.InvalidValue(stmt, opt, fmt.Sprintf("It is a number from 1 to %d.", attemptsMax))
	}
	return n, nil
}

// waitOption parses a timeout or a delay. It requires a unit, because a bare 30 means milliseconds in a setting but
// seconds in WAIT.
func waitOption(stmt sql.Statement, opt sql.Option) (time.Duration, error) {
	d, ok := parseDuration(opt.Value)
	if lacksUnit(opt.Value) || !ok || d < time.Millisecond || d > WaitMax {
		return 0, sql.InvalidValue(stmt, opt, "Give a time with its unit, from '1ms' to '30d'.")
	}
	return d, nil
}

func findRetryOption(opt sql.Option) (streamOption, error) {
	o, ok := retryOptions[opt.Name]
	if ok {
		return o, nil
	}
	return o, pgerror.Newf(pgerrcode.FeatureNotSupported, "option \"%s\" of a consumer cannot be changed", opt.Name).
		WithHint("Create another consumer with that option, FROM the entry after this one's entry_id. " +
			"Wait until this one's lag is 0, or finished entries may run again.")
}

var errNoWorkers = pgerror.Newf(pgerrcode.InvalidParameterValue, "only a consumer with readers = 'any' has timeouts and retries").
	WithDetail("Nor can a consumer with one reader be paused, limited, or confirmed without RESTART.")
