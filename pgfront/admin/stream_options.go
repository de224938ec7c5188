package admin

import (
	"fmt"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// alteration holds the changes that a statement's options ask for. CREATE applies them to the defaults.
type alteration = catalog.AlterRequest

// streamOption is an option of CREATE STREAM that ALTER STREAM can set and reset.
type streamOption struct {
	set        func(*alteration, sql.Statement, sql.Option) error
	reset      func(*alteration)
	ofConsumer bool // consumers have this option too
}

// streamOptions has all options of a stream except "key" and "writers", which cannot change.
var streamOptions = map[string]streamOption{
	"lease":     option(LeaseOption, state.LeaseDefault, ofAll, func(a *alteration, v time.Duration) { a.Lease = v }),
	"max_lease": option(maxLeaseOption, state.NoLimit, ofAll, func(a *alteration, v time.Duration) { a.MaxLease = v }),
	"metrics":   option(flagOption, false, ofAll, func(a *alteration, v bool) { a.Metrics = state.SwitchTo(v) }),
	"retries":   option(retriesOption, state.Off, ofStreams, func(a *alteration, v state.Switch) { a.RowRetries = v }),

	"independent":   option(flagOption, false, ofStreams, func(a *alteration, v bool) { a.Independent = state.SwitchTo(v) }),
	"expiring_keys": option(flagOption, false, ofStreams, func(a *alteration, v bool) { a.ExpiringKeys = state.SwitchTo(v) }),
	"service":       option(serviceOption, state.NoService, ofStreams, func(a *alteration, v string) { a.Service = v }),

	"retention":       option(ageOption, state.NoLimit, ofStreams, func(a *alteration, v time.Duration) { a.Retention.Age = v }),
	"retention_bytes": option(bytesOption, state.NoLimit, ofStreams, func(a *alteration, v int64) { a.Retention.Bytes = v }),
	"local_retention": option(ageOption, state.NoLimit, ofStreams, func(a *alteration, v time.Duration) { a.Local.Age = v }),
	"local_bytes":     option(bytesOption, state.NoLimit, ofStreams, func(a *alteration, v int64) { a.Local.Bytes = v }),

	"members": option(membersOption, nil, ofAll, func(a *alteration, v []string) { placement(a).Members = v }),
	"regions": option(regionNames, nil, ofAll, func(a *alteration, v []string) { placement(a).Regions = &v }),
	"replicas": option(replicasOption, 0, ofAll, func(a *alteration, v int) {
		placement(a).Replicas, placement(a).Reset = v, v == 0
	}),
}

const ofAll, ofStreams = true, false

// option builds an element of streamOptions. SET parses the value with the function read, and passes the result to the
// function store. RESET passes the parameter standard to the function store.
func option[T any](
	read func(sql.Statement, sql.Option) (T, error), standard T, ofConsumer bool, store func(*alteration, T),
) streamOption {
	set := func(a *alteration, stmt sql.Statement, opt sql.Option) error {
		v, err := read(stmt, opt)
		store(a, v)
		return err
	}
	return streamOption{set: set, reset: func(a *alteration) { store(a, standard) }, ofConsumer: ofConsumer}
}

func retriesOption(stmt sql.Statement, opt sql.Option) (state.Switch, error) {
	if opt.Value != "group" && opt.Value != "row" {
		return 0, sql.InvalidValue(stmt, opt, "It is 'group', which is a retry as a whole or not at all, or 'row'.")
	}
	return state.SwitchTo(opt.Value == "row"), nil
}

// checkRetries returns an error if a statement gives the option retries to a stream on which that option has no effect.
func checkRetries(given state.Switch, schema *state.Schema) error {
	if given == 0 || schema.HasHistories() {
		return nil
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "option \"retries\" needs a shared stream whose key is not unique").
		WithDetail("Rows with an entry_id or a unique key are always skipped one by one.").WithHint("Leave the option out.")
}

// placement returns a.Place, and creates it first if it is nil.
func placement(a *alteration) *state.Placement {
	if a.Place == nil {
		a.Place = &state.Placement{}
	}
	return a.Place
}

// ReadCreateOption reads an option of CREATE STREAM … WITH.
func ReadCreateOption(req *state.CreateRequest, stmt sql.Statement, opt sql.Option) error {
	if opt.Name == "writers" {
		if req.Shared = opt.Value == "any"; !req.Shared && opt.Value != "one" {
			return sql.InvalidValue(stmt, opt, "It is 'one', the session that has claimed the stream, or 'any'.")
		}
		return nil
	}
	o, ok := streamOptions[opt.Name]
	if !ok {
		return sql.OptionError(stmt, opt, fmt.Sprintf("unrecognized option \"%s\" of a stream", opt.Name))
	}
	place := state.Placement{Members: req.Members, Replicas: req.Replicas, Regions: &req.Regions}
	a := alteration{Options: req.Options, Place: &place}
	err := o.set(&a, stmt, opt)
	req.Options, req.Members, req.Replicas, req.Regions = a.Options, place.Members, place.Replicas, *place.Regions
	return err
}

// readAlteration reads the SET, RESET or CONFIRM of a stream or a consumer.
func readAlteration(name state.Ref, stmt sql.Statement, action sql.AlterAction) (alteration, error) {
	a := alteration{Name: name.Name, Consumer: name.Consumer}
	switch action := action.(type) {
	case sql.ConfirmConsumer:
		a.Confirm = true
	case sql.SetOptions:
		for _, opt := range action.Options {
			o, err := findOption(name, stmt, opt, "set")
			if err == nil {
				err = o.set(&a, stmt, opt)
			}
			if err != nil {
				return a, err
			}
		}
	case sql.ResetOptions:
		for _, opt := range action.Options {
			o, err := findOption(name, stmt, opt, "reset")
			if err != nil {
				return a, err
			}
			o.reset(&a)
		}
	}
	return a, nil
}

// findOption returns an option that ALTER can change. verb is "set" or "reset".
func findOption(of state.Ref, stmt sql.Statement, opt sql.Option, verb string) (streamOption, error) {
	o, ok := streamOptions[opt.Name]
	switch {
	case of.Consumer && opt.Name == "hold":
		return option(flagOption, false, true, func(a *alteration, v bool) { a.Hold = state.SwitchTo(v) }), nil
	case of.Consumer && isWorkerOption(opt):
		return findRetryOption(opt)
	case of.Consumer && !o.ofConsumer:
		return o, errConsumerOption(stmt, opt)
	case opt.Name == "writers":
		return o, pgerror.Newf(pgerrcode.FeatureNotSupported, "option \"writers\" of a stream cannot be changed").
			WithHint("Create another stream with that option, and copy the entries into it.")
	case !ok:
		return o, sql.OptionError(stmt, opt, fmt.Sprintf("option \"%s\" of a stream cannot be %s", opt.Name, verb))
	}
	return o, nil
}
