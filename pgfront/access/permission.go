package access

import (
	"cmp"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// Sees reports whether the session may know of a stream or a consumer. A role that sees a stream sees its consumers.
func (s *Session) Sees(d *state.Desc) bool {
	a, err := s.Actor()
	return err == nil && (a.SeesStream(&d.Access) || a.SeesStream(s.consumed(d))) && a.MaySchema(rights.Usage)
}

// SeesAll reports whether the session sees every stream, whatever its owner and its grants.
func (s *Session) SeesAll() bool {
	a, err := s.Actor()
	return err == nil && a.SeesAllStreams() && a.MaySchema(rights.Usage)
}

// consumed returns the owner and grants of the stream that the consumer d reads. If d is not the consumer of an
// existing stream, consumed returns the owner and grants of d itself.
func (s *Session) consumed(d *state.Desc) *rights.Access {
	if d.Consumer != nil {
		if stream, ok := s.known().StreamByID(d.Consumer.Stream); ok {
			return &stream.Access
		}
	}
	return &d.Access
}

// MayClaim returns an error unless the session may claim a stream or a consumer.
func (s *Session) MayClaim(d *state.Desc) error {
	if d.Consumer == nil {
		return s.MayUse(d, rights.Insert)
	}
	a, err := s.Actor()
	if err != nil {
		return err
	}
	return mayConsume(s.known(), a, d)
}

// MayReceive returns an error unless the session may get the entries of a consumer from this node.
func (s *Session) MayReceive(d *state.Desc) error {
	a, err := s.Actor()
	if err != nil {
		return err
	}
	return cmp.Or(mayConsume(s.known(), a, d), s.node.mayGiveRows(a, rights.Select))
}

// mayConsume returns an error unless the actor has USAGE on a consumer, and may read the consumer's stream.
func mayConsume(now *state.Snapshot, a *rights.Actor, d *state.Desc) error {
	if !a.MaySchema(rights.Usage) {
		return errSchemaDenied()
	}
	if !a.MayConsume(&d.Access) {
		if !d.HasWorkers() {
			return errNotOwner(d)
		}
		return errNotOwner(d).WithHint("Its owner can use GRANT USAGE ON CONSUMER %s TO %s.", quote.Name(d.Name), quote.Name(a.Role.Name))
	}
	if stream, ok := now.StreamByID(d.Consumer.Stream); ok && !a.MayStream(&stream.Access, rights.Select) {
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for the stream of consumer %s", d.Name)
	}
	return nil
}

func errSchemaDenied() error {
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for schema public")
}

func errNotOwner(d *state.Desc) *pgerror.Error {
	if d.Consumer != nil {
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be owner of consumer %s", d.Name)
	}
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be owner of table %s", d.Name)
}

// MayFind is Sees for a stream that a statement names. If no such stream exists, d is empty. The check runs anyway,
// so that its timing does not reveal whether the stream exists.
func (s *Session) MayFind(d *state.Desc, exists bool) bool {
	may := s.Sees(d)
	s.Missed = s.Missed || exists && !may
	return exists && may
}

// MayUse returns an error unless the session has the privileges p on a stream.
func (s *Session) MayUse(d *state.Desc, p rights.Privileges) error {
	a, err := s.Actor()
	switch {
	case err != nil:
		return err
	case !a.MayStream(&d.Access, p):
		return ErrNoPrivilege(d.Name)
	}
	return s.node.mayGiveRows(a, p)
}

// MustOwn returns an error unless the session may alter and drop a stream or a consumer. The owner of a stream may also
// alter and drop the stream's consumers.
func (s *Session) MustOwn(d state.Desc) error {
	a, err := s.Actor()
	switch {
	case err != nil || (a.Owns(&d.Access) || a.Owns(s.consumed(&d))) && a.MaySchema(rights.Usage):
		return err
	case !s.MayFind(&d, true):
		return d.Ref().Named(&engine.Error{Op: "alter", Kind: engine.KindNoStream})
	}
	return errNotOwner(&d)
}

// MayCreate returns an error unless the session may create or rename a stream. Otherwise it returns the role that
// will own a new stream.
func (s *Session) MayCreate() (owner rights.OID, err error) {
	a, err := s.Actor()
	switch {
	case err != nil:
		return 0, err
	case !a.MaySchema(rights.Create):
		return 0, errSchemaDenied()
	}
	return a.Role.OID, nil
}

// MustBeSuper returns an error unless the session may run statements that concern the whole cluster.
func (s *Session) MustBeSuper(stmt sql.Statement) error {
	a, err := s.Actor()
	if err != nil || a.Super() {
		return err
	}
	return &pgerror.Error{
		Code:    pgerrcode.InsufficientPrivilege,
		Message: fmt.Sprintf("permission denied for %s", stmt.Tag()),
		Hint:    "Only a superuser may do this.",
	}
}

// MayReadSystem returns an error if PostgreSQL restricts a system relation to roles that the session lacks.
func (s *Session) MayReadSystem(d *relation.Desc) error {
	reader, restricted := systemReaders[d.Name]
	if !restricted || d.Schema != "pg_catalog" {
		return nil
	}
	a, err := s.Actor()
	if err != nil || a.Super() || reader != 0 && a.Has(reader) {
		return err
	}
	return ErrNoPrivilege(d.Name)
}

// systemReaders lists the restricted relations of pg_catalog. It maps each relation to the role that may read the
// relation besides superusers, or to 0 if there is no such role.
var systemReaders = map[string]rights.OID{
	"pg_authid": rights.PgReadAllData, "pg_shadow": rights.PgReadAllData,
	"pg_backend_memory_contexts": rights.PgReadAllStats, "pg_shmem_allocations": rights.PgReadAllStats,
	"pg_config": 0, "pg_file_settings": 0, "pg_hba_file_rules": 0, "pg_ident_file_mappings": 0, "pg_largeobject": 0,
	"pg_replication_origin_status": 0, "pg_statistic": 0, "pg_statistic_ext_data": 0, "pg_user_mapping": 0,
}

// MayRun is MayUse for a plan that runs repeatedly. *last caches the actor that passed the previous check, so the
// check is skipped until the role or the rights change.
func (s *Session) MayRun(d *state.Desc, p rights.Privileges, last **rights.Actor) error {
	a, err := s.Actor()
	if err != nil || a == *last {
		return err
	}
	err = cmp.Or(mayStill(s.known(), a, d.ID, d.Name, p), s.node.mayGiveRows(a, p))
	if err == nil {
		*last = a
	}
	return err
}

// mayStill returns an error unless the actor a still has the privileges p on a stream. The error uses the name that
// the client knows, because the role may not be allowed to see a newer one. A dropped stream has no grants, so after
// DROP only a superuser passes.
func mayStill(
	now *state.Snapshot, a *rights.Actor, stream replication.StreamID, name string, p rights.Privileges,
) error {
	if !a.MaySchema(rights.Usage) {
		return errSchemaDenied()
	}
	d, exists := now.StreamByID(stream)
	if a.Super() || exists && a.MayStream(&d.Access, p) {
		return nil
	}
	return ErrNoPrivilege(name)
}

// MaySignal returns an error unless the session may signal another one. The session needs pg_signal_backend, or the
// rights of the other session's role.
func (s *Session) MaySignal(other *activity.Session, signal activity.Signal) error {
	a, err := s.Actor()
	if err != nil {
		return err
	}
	isSuper := func(r *rights.Role, exists bool) bool { return exists && r.Has(rights.Superuser) }
	may := a.Has(other.Role) || a.Has(rights.PgSignalBackend)
	if s.Believed { // all unauthenticated clients act as a superuser, so only their names tell them apart
		may = other.User == s.user || may && isSuper(a.State.ByName(s.user))
	}
	superusers, whose := "cancel superuser query", "query is being canceled"
	if signal == activity.Terminate {
		superusers, whose = "terminate superuser process", "process is being terminated"
	}
	switch {
	case isSuper(a.State.ByOID(other.Role)) && !a.Super():
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "must be a superuser to %s", superusers)
	case !may:
		return pgerror.Newf(pgerrcode.InsufficientPrivilege,
			"must be a member of the role whose %s or member of pg_signal_backend", whose)
	}
	return nil
}

// ErrNoPrivilege is the error for a role that may not use a stream.
func ErrNoPrivilege(stream string) error {
	return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied for table %s", stream)
}
