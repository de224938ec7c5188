package admin

import (
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// CheckTrim returns an error if trimming the entries below end could destroy a service's state, let versions be issued
// again, or delete entries that a consumer holds. The parameter force overrides only two of the checks: the check for
// holds, and the guess that a stream without the option service contains a service's state.
func CheckTrim(ctx context.Context, s Session, stream state.Desc, end replication.EntryID, force bool) error {
	if err := checkTrimmer(s, stream); err != nil {
		return err
	}
	if !force {
		if err := checkTrimKeepsState(ctx, s, stream, end); err != nil {
			return err
		}
	}
	keepsVersions := stream.Schema.HasHistories() && stream.ExpiringKeys != state.On
	mayBeHeld := !force && len(s.Cluster().Consumers().Holders(stream.ID)) > 0
	if !keepsVersions && !mayBeHeld {
		return nil
	}
	b, err := s.Cluster().Engine.Latest(ctx, stream.ID, stream.Config)
	if err != nil {
		return stream.Ref().Named(err)
	}
	first, last := max(b.First, 1), b.Commit
	switch {
	case end <= first:
		return nil
	case end > last+1:
		// Refuse the bound here. Otherwise an append could make the bound valid before the engine sees it, and the trim
		// would go unchecked.
		return state.Invalid(fmt.Sprintf("The last committed entry is %d.", last), "")
	case keepsVersions:
		return errVersionsReissued(pgerrcode.ObjectNotInPrerequisiteState, "a trim", stream.Name).
			WithHint("If no program needs the whole history of a key, first run ALTER STREAM %s SET (expiring_keys = true).",
				quote.Name(stream.Name))
	}
	const orForce = "To delete them anyway, add FORCE to the statement."
	held, earliest := errHeld(ctx, s, stream, first, end)
	switch {
	case held == nil:
		return nil
	case earliest.From > first:
		return held.WithHint("TRIM STREAM %s TO %d keeps them. "+orForce, quote.Name(stream.Name), earliest.From)
	case earliest.Lost:
		resume := "ALTER CONSUMER %s RESTART"
		if earliest.Consumer.HasWorkers() {
			resume = "SKIP CONSUMER %s TRIMMED"
		}
		return held.WithHint("The consumer is lost. Run "+resume+", and trim when the entries are acknowledged. "+orForce,
			quote.Name(earliest.Consumer.Name))
	}
	return held.WithHint("Trim when they are acknowledged. " + orForce)
}

// errHeld returns an error if a consumer holds an entry below end, together with the earliest such hold. The caller
// adds the hint. first is the stream's first entry.
func errHeld(ctx context.Context, s Session, stream state.Desc, first, end replication.EntryID) (*pgerror.Error, consumer.Hold) {
	holds := s.Cluster().Consumers().HoldsBelow(ctx, stream.ID, first, end)
	if len(holds) == 0 {
		return nil, consumer.Hold{}
	}
	var behind, unknown []state.Desc
	for _, h := range holds {
		if h.Unknown {
			unknown = append(unknown, h.Consumer)
		} else {
			behind = append(behind, h.Consumer)
		}
	}
	from := holds[0].From
	err := pgerror.Newf(pgerrcode.ObjectInUse, "the entries of stream \"%s\" are held from entry %d on", stream.Name, from)
	if unknown != nil {
		err = err.WithDetail("The position of %s cannot be read now, and such a hold keeps all entries.", listConsumers(unknown))
	} else {
		err = err.WithDetail("They are not acknowledged by %s, with hold = true.", listConsumers(behind))
	}
	return err.WithFact("held_from", from), holds[0]
}
