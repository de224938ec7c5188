package builtins

import (
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// publicationTables is pg_get_publication_tables: the stream of that name, with all its columns and rows.
func publicationTables(c *Call, v []Value) (SetRows, error) {
	rel := c.Catalog.Relation("public", v[0].Str())
	if rel == nil {
		return nil, pgerror.Newf(pgerrcode.UndefinedObject, "publication \"%s\" does not exist", v[0].Str())
	}
	return tableRows([][]Value{{datum.Int(int64(rel.Desc().OID)), datum.Null, datum.Null}}), nil
}

func isPublishable(c *Call, oid Value) (Value, error) {
	d := c.Catalog.RelationByOID(OID(oid.Int()))
	if d == nil {
		return datum.Null, nil
	}
	return datum.Bool(pgcatalog.IsPublished(d)), nil
}

func replicaIdentityIndex(c *Call, oid Value) (Value, error) {
	d := c.Catalog.RelationByOID(OID(oid.Int()))
	if !pgcatalog.IsPublished(d) {
		return datum.Null, nil
	}
	return pgcatalog.ReplicaIdentity(d), nil
}

func slotsOf(c *Call) (pgcatalog.SessionSlots, error) {
	s, ok := c.Catalog.Session.(pgcatalog.SessionSlots)
	if !ok || c.Ctx == nil {
		return nil, pgerror.Unsupported("a function of replication slots here")
	}
	return s, nil
}

// ofSlots makes a function that uses replication slots.
func ofSlots(f func(*Call, pgcatalog.SessionSlots, []Value) (Value, error)) FnN {
	return func(c *Call, v []Value) (Value, error) {
		s, err := slotsOf(c)
		if err != nil {
			return datum.Null, err
		}
		return f(c, s, datum.CloneRow(v)) // copy the arguments, since a slot keeps its name
	}
}

func createSlot(c *Call, s pgcatalog.SessionSlots, v []Value) (Value, error) {
	at, err := s.CreateSlot(c.Ctx, v[0].Str(), v[1].Str(), len(v) > 2 && v[2].Bool())
	return slotAt(v[0], "lsn", at), err
}

func dropSlot(c *Call, s pgcatalog.SessionSlots, v []Value) (Value, error) {
	return datum.String(""), s.DropSlot(c.Ctx, v[0].Str())
}

func advanceSlot(c *Call, s pgcatalog.SessionSlots, v []Value) (Value, error) {
	at, err := s.AdvanceSlot(c.Ctx, v[0].Str(), c.position(v[1]))
	return slotAt(v[0], "end_lsn", at), err
}

func slotAt(name Value, column string, lsn uint64) Value {
	return datum.RecordValue(&datum.Record{
		Types: []OID{datum.NameOID, datum.PgLsnOID}, Names: []string{"slot_name", column},
		Fields: []Value{name, datum.Int(int64(lsn))},
	})
}

// slotChanges makes pg_logical_slot_get_changes or one of its relatives.
func slotChanges(variant pgcatalog.ChangesRequest) SetFunc {
	return func(c *Call, v []Value) (SetRows, error) {
		s, err := slotsOf(c)
		if err != nil {
			return nil, err
		}
		req, err := readChangesRequest(c, variant, datum.CloneRow(v))
		if err != nil {
			return nil, err
		}
		changes, err := s.SlotChanges(c.Ctx, req)
		rows := make([][]Value, len(changes))
		for i, change := range changes {
			rows[i] = []Value{datum.Int(int64(change.LSN)), datum.Int(int64(change.XID)), datum.String(change.Data)}
		}
		return tableRows(rows), err
	}
}

func readChangesRequest(c *Call, req pgcatalog.ChangesRequest, v []Value) (pgcatalog.ChangesRequest, error) {
	if len(v) == 3 {
		v = append(v[:3:3], datum.TextArray(nil))
	}
	if v[0].IsNull() || v[3].IsNull() {
		return req, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "slot name and options must not be null")
	}
	req.Slot, req.UpTo, req.Limit = v[0].Str(), math.MaxUint64, math.MaxInt
	if !v[1].IsNull() && v[1].Int() != 0 {
		req.UpTo = c.position(v[1])
	}
	if !v[2].IsNull() && v[2].Int() != 0 {
		req.Limit = int(v[2].Int())
	}
	for _, option := range v[3].Array().Elems {
		req.Options = append(req.Options, option.Str())
	}
	if len(req.Options)%2 != 0 {
		return req, pgerror.Newf(pgerrcode.FeatureNotSupported, "array must have even number of elements")
	}
	return req, nil
}

func replicationFunctions() map[string]any {
	return map[string]any{
		"pg_relation_is_publishable": Fn1(isPublishable), "pg_get_replica_identity_index": Fn1(replicaIdentityIndex),
		"pg_create_logical_replication_slot": ofSlots(createSlot), "pg_drop_replication_slot": ofSlots(dropSlot),
		"pg_replication_slot_advance": ofSlots(advanceSlot),
	}
}

// oneRow wraps a function that returns a record, so that the function can be used in FROM.
func oneRow(f FnN) SetFunc {
	return func(c *Call, v []Value) (SetRows, error) {
		record, err := f(c, v)
		if err != nil {
			return nil, err
		}
		return tableRows([][]Value{record.Record().Fields}), nil
	}
}

func replicationSets(m map[string]SetFunc) {
	m["pg_create_logical_replication_slot"] = oneRow(ofSlots(createSlot))
	m["pg_replication_slot_advance"] = oneRow(ofSlots(advanceSlot))
	m["pg_get_publication_tables"] = publicationTables
	m["pg_logical_slot_peek_changes"] = slotChanges(pgcatalog.ChangesRequest{})
	m["pg_logical_slot_get_changes"] = slotChanges(pgcatalog.ChangesRequest{Confirm: true})
	m["pg_logical_slot_peek_binary_changes"] = slotChanges(pgcatalog.ChangesRequest{Binary: true})
	m["pg_logical_slot_get_binary_changes"] = slotChanges(pgcatalog.ChangesRequest{Binary: true, Confirm: true})
}
