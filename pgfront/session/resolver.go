package session

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/system"
	"github.com/walle-log/walle/pgfront/verify"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// Resolver finds relations for one session. A plan's Resolver records which streams it has found, and looks them up
// again each time the plan runs.
type Resolver struct {
	session  *Session
	snapshot *state.Snapshot // if nil, the resolver uses the current catalog
	used     []Dependency
	// refreshed means that the snapshot is as fresh as possible.
	refreshed bool
	// listed means that the node has tried to refresh the snapshot in order to list streams.
	listed bool
	// confirmed has the independent streams for which the snapshot is fresh enough to list them.
	confirmed map[state.Ref]bool
	// running means that planning is over. A name that is looked up now comes from a value, such as a parameter of
	// tail().
	running bool
	// askedCatalog means that the catalog was refreshed for a name looked up at run time. One refresh serves all such
	// names.
	askedCatalog bool
	// readsColumns means that the plan reads a stream that has declared columns.
	readsColumns bool
	// follows means that the plan has a tail.
	follows bool
	// hasRowType means that the plan uses a relation as a type.
	hasRowType bool
	// doubt is set if the node could not refresh its catalog. It is the error to return instead of "does not exist"
	// for an unknown stream, and instead of a list of streams.
	doubt *pgerror.Error
	// lacking is a name for which walle.read() has found no stream, so that its columns are unknown.
	lacking string
}

// NewResolver returns the resolver for a plan that is made with the given catalog. If the catalog is nil, the resolver
// always uses the current one.
func (s *Session) NewResolver(known *state.Snapshot) *Resolver {
	return &Resolver{session: s, snapshot: known}
}

// Used returns the streams that the plan has found so far.
func (r *Resolver) Used() []Dependency { return r.used }

// Follows reports whether the plan has a tail.
func (r *Resolver) Follows() bool { return r.follows }

// HasRowType reports whether the plan uses a relation as a type.
func (r *Resolver) HasRowType() bool { return r.hasRowType }

// AsksOthers reports whether the plan had to ask other nodes about names or columns, or will have to ask them each time
// it runs.
func (r *Resolver) AsksOthers() bool {
	return r.refreshed || r.listed || r.confirmed != nil || r.follows || r.NeedsFreshColumns()
}

// UseConsumer notes that the plan has found a stream through a consumer.
func (r *Resolver) UseConsumer(name string, stream state.Desc) {
	r.used = append(r.used, Dependency{Name: stream.Name, ID: stream.ID, schema: stream.Schema, consumer: name})
}

// ExplainLacking replaces the result of planning with a clearer error if the real cause may be that walle.read() did
// not find its stream.
func (r *Resolver) ExplainLacking(err error) error {
	if r.lacking != "" && (r.doubt != nil || pgerror.HasCode(err, pgerrcode.UndefinedColumn)) {
		return reading.ErrNoPages(r.lacking)
	}
	return err
}

// EndPlanning says that the plan is made, and returns the edition of the catalog that it was made with.
func (r *Resolver) EndPlanning() state.Edition {
	r.running = true
	return r.snapshot.Edition()
}

// Reset makes the resolver of a plan look names up again, in the catalog as it is now.
func (r *Resolver) Reset(now *state.Snapshot) {
	*r = Resolver{session: r.session, snapshot: now, readsColumns: r.readsColumns, follows: r.follows, hasRowType: r.hasRowType, running: true}
}

func (r *Resolver) Now() *state.Snapshot {
	if r.snapshot != nil {
		return r.snapshot
	}
	return r.session.Catalog()
}

// StreamFor finds the stream that a statement names.
func (r *Resolver) StreamFor(stmt sql.Statement, n sql.Name) (state.Desc, error) {
	name, err := r.session.StreamName(stmt, n)
	if err != nil {
		return state.Desc{}, err
	}
	desc, ok := r.lookup(name)
	if !ok {
		return state.Desc{}, ErrNoRelation(stmt, n)
	}
	return desc, nil
}

// lookup finds a stream by name. If a plan names a stream that this node does not know, lookup refreshes the catalog
// once, because the stream may just have been created on another node. Until the node has caught up after its start,
// lookup refreshes for known names too.
func (r *Resolver) lookup(name string) (state.Desc, bool) {
	desc, ok := r.find(name)
	if r.snapshot == nil {
		return desc, ok
	}
	if !r.refreshed && !r.session.settings.ReadsLocal() && (!ok || !r.session.node.caughtUp()) {
		r.refreshed = true
		if _, err := r.session.node.freshCatalog(r.session.life.Running()); err != nil {
			r.doubt = failure.ErrDoubt(name, err)
			return state.Desc{}, false
		}
		r.snapshot = r.session.Catalog()
		desc, ok = r.find(name)
	}
	if ok && r.running && !r.refreshed && !r.askedCatalog && (r.WantsFreshNames() || r.NeedsFreshColumns()) {
		r.askedCatalog = desc.Independent != state.On
		r.snapshot, _ = r.Confirm(ListTimeout, []Dependency{{Name: name}})
		desc, ok = r.find(name)
	}
	if ok {
		// The argument may be borrowed from a row, as in to_regclass(column).
		r.used = append(r.used, Dependency{Name: desc.Name, ID: desc.ID, schema: desc.Schema, indexes: desc.Indexes.Sum()})
	} else if _, err := r.session.access.Actor(); err != nil {
		r.doubt = r.session.node.Explain(err)
	}
	return desc, ok
}

// find finds a stream that the session is allowed to see. For a hidden stream, the answer and its timing are the same
// as for a stream that does not exist.
func (r *Resolver) find(name string) (state.Desc, bool) {
	desc, ok := r.Now().Stream(name)
	return desc, r.session.access.MayFind(&desc, ok)
}

func (r *Resolver) findByOID(oid query.OID) (state.Desc, bool) {
	desc, ok := r.Now().StreamByOID(uint32(oid))
	return desc, r.session.access.MayFind(&desc, ok && desc.Consumer == nil)
}

func (r *Resolver) systemRelations() []relation.Relation {
	return hiddenStreams{r}.addTo(system.Relations(r.session.node.cluster, systemSession{r.session}))
}

// Relation implements relation.Resolver.
func (r *Resolver) Relation(schema, name string) (relation.Relation, bool) {
	if schema == SchemaPublic && (system.IsAlsoPublic(name) || name == hiddenTable && hiddenStreams{r}.exist()) {
		if _, isStream := r.find(name); !isStream {
			schema = SchemaWalle
		}
	}
	switch schema {
	case SchemaPublic:
		if desc, ok := r.lookup(name); ok {
			r.readsColumns = r.readsColumns || desc.Schema != nil
			return NewStreamRelation(r.session, desc), true
		}
	case SchemaWalle:
		switch name {
		case backupCatalogDesc.Name:
			return relation.TableFunc(backupCatalogDesc, r.session.dumpCatalog), true
		case backupCountersDesc.Name:
			return relation.TableFunc(backupCountersDesc, r.session.view.Counters.dump), true
		case verify.NodeDesc.Name:
			return relation.TableFunc(verify.NodeDesc, r.session.verifyNode), true
		}
		for _, rel := range r.systemRelations() {
			if rel.Desc().Name == name {
				return rel, true
			}
		}
	}
	return nil, false
}

// Relations implements relation.Resolver.
func (r *Resolver) Relations() []relation.Relation {
	r.refreshList()
	list := r.systemRelations()
	for desc := range r.Now().Streams() {
		if r.session.access.Sees(&desc) {
			list = append(list, NewStreamRelation(r.session, desc))
		}
	}
	return list
}

// Find implements relation.Resolver.
func (r *Resolver) Find(oids []query.OID, names []string) []relation.Relation {
	r.refreshFound(oids, names)
	var list []relation.Relation
	for _, rel := range r.systemRelations() {
		if d := rel.Desc(); slices.Contains(oids, d.OID) || slices.Contains(names, d.Name) {
			list = append(list, rel)
		}
	}
	listed := make(map[replication.StreamID]bool)
	add := func(desc state.Desc, ok bool) {
		if ok && !listed[desc.ID] && r.session.access.MayFind(&desc, ok) {
			list, listed[desc.ID] = append(list, NewStreamRelation(r.session, desc)), true
		}
	}
	for _, oid := range oids {
		desc, found, _ := r.streamOwning(oid)
		add(desc, found)
	}
	for _, name := range names {
		add(r.find(name))
		add(r.Now().StreamOfIndex(name))
		for desc := range r.Now().WithConstraint(name) {
			add(desc, true)
		}
		for _, desc := range r.Now().WithSequence(name) {
			add(desc, true)
		}
	}
	return list
}

// TablesOfCounter implements relation.CounterResolver.
func (r *Resolver) TablesOfCounter(name string) (tables []string) {
	for _, desc := range r.Now().WithSequence(name) {
		tables = append(tables, desc.Name)
	}
	return tables
}

// streamOwning finds the stream that has the given OID, or that has an index with that OID. isOfStream is false if the
// OID cannot belong to any stream.
func (r *Resolver) streamOwning(oid query.OID) (desc state.Desc, found, isOfStream bool) {
	if id, ok := pgcatalog.CreatedIndexID(oid); ok {
		desc, found = r.Now().StreamOfIndexID(state.IndexID(id))
		return desc, found, true
	}
	if oid >= state.FirstOID {
		desc, found = r.findByOID(oid)
	}
	return desc, found, oid >= state.FirstOID
}

// RelationByOID implements relation.Resolver.
func (r *Resolver) RelationByOID(oid query.OID) (relation.Relation, bool) {
	if oid < state.FirstOID {
		for _, rel := range r.systemRelations() {
			if rel.Desc().OID == oid {
				return rel, true
			}
		}
		return nil, false
	}
	desc, ok := r.findByOID(oid)
	if !ok {
		return nil, false
	}
	return NewStreamRelation(r.session, desc), true
}

// Databases implements relation.Resolver. A session that has connected to the alias "postgres" sees the cluster's
// real name too, because migration tools connect there to ask whether their database exists.
func (r *Resolver) Databases() []string {
	own := slices.Compact([]string{r.session.database, r.session.node.cfg.Database})
	for _, c := range r.session.node.cfg.Catalog.Snapshot().Clusters() {
		if !slices.Contains(own, c.Name) {
			own = append(own, c.Name)
		}
	}
	return own
}

func StreamOID(id replication.StreamID) query.OID { return query.OID(state.OID(id)) }

func StreamDesc(desc state.Desc) *relation.Desc {
	d := rowrule.Describe(desc.Name, StreamOID(desc.ID), desc.ListedSchema())
	d.Access, d.Shared = desc.Access, desc.Shared
	for i := 0; desc.Schema != nil && i < len(desc.Schema.Columns); i++ {
		if desc.Schema.Columns[i].Dropped {
			d.Dropped = append(d.Dropped, reading.DataColumn+i+1)
		}
	}
	key, keyed := desc.Schema.KeyIndex()
	if keyed {
		d.Key = &relation.Key{Column: reading.DataColumn + desc.Schema.Visible(key), Unique: desc.Schema.IsUnique(),
			Primary: desc.Schema.Unique == state.PrimaryKey, Name: desc.Schema.KeyName}
	}
	if version, ok := desc.Schema.VersionIndex(); ok && keyed {
		d.Key.Version = reading.DataColumn + version
	}
	return d
}

// Pages implements relation.PageResolver.
func (r *Resolver) Pages(name string) relation.Pages {
	planned, found := r.lookup(name)
	if !found {
		planned, r.lacking = state.Desc{Name: name}, name
		r.used = append(r.used, Dependency{Name: name, mayLack: true})
	} else if r.snapshot != nil { // without a snapshot, the method lookup records no dependency
		r.used[len(r.used)-1].mayLack = true
	}
	return r.session.reads.Pages(planned, r.session.DescribeStream(planned))
}

// Dependency is a stream that a plan was made for. The plan becomes invalid when the stream's name comes to mean
// another stream, or when the stream's columns or indexes change.
type Dependency struct {
	Name    string
	ID      replication.StreamID
	schema  *state.Schema
	indexes uint64 // the checksum of the stream's indexes; ignored if consumer is set
	// The consumer through which the statement has found the stream; "" if it has used the stream's name.
	consumer string
	mayLack  bool // the plan stays valid if the session finds no stream, and says why when it runs
}
