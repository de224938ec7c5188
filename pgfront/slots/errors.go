package slots

import (
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/pgerror"
)

func errExists(slot string) error {
	return pgerror.Newf(pgerrcode.DuplicateObject, "replication slot \"%s\" already exists", slot).
		WithHint("Slots and consumers share their names: see walle.consumers. " +
			"A subscription can take another with the option slot_name, or use this one with create_slot = false.")
}

func errActive(slot, reader string) error {
	err := pgerror.Newf(pgerrcode.ObjectInUse, "replication slot \"%s\" is active", slot).
		WithHint("Stop that subscriber, or end the session in active_pid of pg_replication_slots. " +
			"If its node has died, try again in a few seconds.")
	if reader == "" {
		return err
	}
	return err.WithDetail("Its reader is \"%s\".", quote.Line(reader))
}

func errNoSlot(slot string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.UndefinedObject, "replication slot \"%s\" does not exist", slot).
		WithHint("pg_replication_slots lists the slots.")
}

func errNoPublication(name string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.UndefinedObject, "publication \"%s\" does not exist", name).
		WithHint("Each stream is a publication of its own name. pg_publication lists those that the role may see.")
}

// isLost reports whether a consumer could not be claimed because the entries that it needs were trimmed, or its stream was
// dropped.
func isLost(err error) bool {
	return engine.KindOf(err) == engine.KindTrimmed || errors.Is(err, consumer.ErrOrphaned)
}

// describe converts an error about a slot's consumer into the one that subscribers expect.
func describe(slot string, err error) error {
	failed, ok := errors.AsType[*engine.Error](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, consumer.ErrOrphaned):
		return logical.ErrDropped(slot)
	case failed.Kind == engine.KindTrimmed:
		return logical.ErrTrimmed(slot, failed.First)
	case failed.Kind == engine.KindNoStream:
		return errNoSlot(slot)
	case failed.Kind == engine.KindFenced: // the usual hint is to claim the consumer, which would lock the subscriber out
		fenced := *failed
		fenced.Hint = "Start the replication again. A subscription does that by itself."
		return &fenced
	case failed.Kind == engine.KindHeld:
		return errActive(slot, failed.Holder)
	}
	return err
}
