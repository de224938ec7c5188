package slots

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query/pgerror"
)

// replicator returns the session's role, or an error if that role may not use slots.
func (who Identity) replicator(now *state.Snapshot) (*rights.Actor, error) {
	actor, err := who(now.Rights())
	if err == nil && !actor.Replicates() {
		err = pgerror.Newf(pgerrcode.InsufficientPrivilege,
			"must be superuser or replication role to use replication slots").
			WithHint("A superuser can allow it with ALTER ROLE … REPLICATION.")
	}
	return actor, err
}

func seesStream(actor *rights.Actor, stream state.Desc) bool {
	return actor.SeesStream(&stream.Access) && actor.MaySchema(rights.Usage)
}

func mayRead(actor *rights.Actor, stream state.Desc) error {
	switch {
	case !actor.MaySchema(rights.Usage):
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for schema public").
			WithHint("A subscriber's role needs USAGE on the schema.")
	case !actor.MayStream(&stream.Access, rights.Select):
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for table %s", stream.Name).
			WithHint("A subscriber's role needs SELECT on the stream.")
	}
	return nil
}

// mayBind returns an error unless the slot's owner may read the stream. Otherwise another role could bind the slot to a
// stream that the owner cannot read, which would make the slot useless to its owner.
func mayBind(now *state.Snapshot, slot, stream state.Desc) error {
	if owner, ok := now.Rights().Actor(slot.Access.Owner); ok && mayRead(owner, stream) == nil {
		return nil
	}
	return pgerror.Newf(pgerrcode.InsufficientPrivilege,
		"the owner of replication slot \"%s\" may not read stream \"%s\"", slot.Name, stream.Name).
		WithHint("Create a slot of your own.")
}

// sees reports whether a role may know of a slot. A role sees its own slots, the slots without a stream, and the slots
// of the streams that it sees.
func sees(actor *rights.Actor, now *state.Snapshot, slot state.Desc) bool {
	stream, bound := now.StreamByID(slot.Consumer.Stream)
	return actor.Owns(&slot.Access) || !bound || seesStream(actor, stream)
}

// mayUse returns an error unless a role with REPLICATION may move or drop a slot. As in PostgreSQL, the role need not
// own the slot. But a consumer made with CREATE CONSUMER can serve as a slot only for its owner.
func mayUse(actor *rights.Actor, now *state.Snapshot, slot state.Desc) error {
	switch stream, bound := now.StreamByID(slot.Consumer.Stream); {
	case actor.Owns(&slot.Access):
		return nil
	case slot.Consumer.Plugin == "":
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be owner of consumer %s", slot.Name)
	case bound:
		return mayRead(actor, stream)
	}
	return nil
}

// hideTrim replaces the error for a lost slot if the role cannot see the slot's stream, because that error reveals
// where the stream begins.
func (who Identity) hideTrim(now *state.Snapshot, slot state.Desc, err error) error {
	if engine.KindOf(err) != engine.KindTrimmed {
		return err
	}
	stream, _ := now.StreamByID(slot.Consumer.Stream)
	if actor, denied := who.replicator(now); denied == nil && actor.SeesStream(&stream.Access) {
		return err
	}
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for the stream of replication slot %s", slot.Name)
}
