package system

import (
	"context"
	"fmt"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// Session is the session that reads the relations.
type Session interface {
	// Actor is the role in whose name the session acts.
	Actor() (*rights.Actor, error)
	// Sees reports whether the session may know of a stream.
	Sees(*state.Desc) bool
	// ShowsKey is false for a table whose key the client would misread.
	ShowsKey(*state.Desc) bool
	// AsksForLine reports whether the client reads the column "standbys" only to learn whether any claim is waiting.
	AsksForLine() bool
	// MayConsume reports whether the session may receive the entries of a consumer. It fails if this node cannot tell.
	MayConsume(*state.Desc) (bool, error)
	// MaySelect is like MayConsume, for the entries of a stream.
	MaySelect(*state.Desc) (bool, error)
	// FreshCatalog returns the catalog with all changes up to now, or an error.
	FreshCatalog(context.Context) (*state.Snapshot, error)
	// ConfirmedCatalog acts like FreshCatalog, or like KnownCatalog if the session's read consistency accepts lag. If
	// names are given, the catalog has to be fresh only for those.
	ConfirmedCatalog(ctx context.Context, names ...state.Ref) (*state.Snapshot, error)
	// KnownCatalog tries to refresh the catalog. If that fails, it returns what this node knows, and warns the
	// client. It is for the relations that tell an operator which nodes are down.
	KnownCatalog(ctx context.Context, names ...state.Ref) (*state.Snapshot, error)
	// Consistency says which appends the session's reads have to see.
	Consistency() engine.Consistency
	Settings() []settings.Shown
	// Sessions lists the sessions of this node.
	Sessions() []activity.Session
	// ClusterSessions lists the sessions of all nodes, and warns the client of each node that does not answer.
	ClusterSessions(context.Context) ([]activity.Session, error)
	// Warn sends the client a warning.
	Warn(*pgerror.Error)
	// WarnSilent warns the client that a node does not answer, and says what follows from that.
	WarnSilent(node, consequence string)
	// Account counts the memory that the session keeps.
	Account() *memory.Account
	// MemoryOf returns how many bytes the sessions of a role keep on this node.
	MemoryOf(rights.OID) int64
	// RelayedTo counts the sessions that this node has relayed to another cluster.
	RelayedTo(cluster string) int
}

// schema lists the rows of the relations for one session.
type schema struct {
	cluster *cluster.View
	session Session
}

// firstOID is the base of the OIDs of these relations. They are all lower than the OIDs of streams.
const firstOID = 16000

// Relations returns the relations of schema walle as a session sees them.
func Relations(view *cluster.View, session Session) []relation.Relation {
	w := &schema{cluster: view, session: session}
	return []relation.Relation{
		relation.TableFunc(nodesDesc, w.listNodes),
		&streamTable{w.session, byName(streamsDesc), w.listStreams},
		&streamTable{w.session, replicasDesc, w.listReplicas},
		&streamTable{w.session, writersDesc, w.listWriters},
		relation.TableFunc(sessionsDesc, w.listSessions),
		relation.TableFunc(settingsDesc, w.listSettings),
		relation.TableFunc(changesDesc, w.listChanges),
		relation.TableFunc(clustersDesc, w.listClusters),
		relation.TableFunc(clusterSessionsDesc, w.listClusterSessions),
		roleTable{w},
		relation.TableFunc(healthDesc, w.listHealth),
		relation.TableFunc(metricsDesc, w.listMetrics),
		consumerTable{w},
		deliveryTable{w},
		queueTable{w},
		relation.TableFunc(archiveDesc, w.listArchive),
		relation.TableFunc(lastBackupDesc, w.listLastBackup),
		relation.TableFunc(survivalDesc, w.listSurvival),
		relation.TableFunc(purgesDesc, w.listPurges),
		relation.TableFunc(definitionsDesc, w.listDefinitions),
		relation.TableFunc(statementsDesc, w.listStatements),
		relation.TableFunc(statementsInfoDesc, w.listStatementsInfo),
		relation.TableFunc(clusterStatementsDesc, w.listClusterStatements),
		&streamTable{w.session, indexesDesc, w.listIndexes},
		&streamTable{w.session, claimsDesc, w.listClaims},
		relation.TableFunc(servicesDesc, w.listServices),
	}
}

var (
	nodesDesc = relation.SystemDesc("nodes", firstOID+1,
		text("name"), text("node_id"), text("peer_addr"), text("sql_addr"), column("alive", datum.BoolOID), text("version"), bigint("streams"),
		bigint("free_bytes"), bigint("min_free_bytes"), column("disk_full", datum.BoolOID),
		bigint("cluster_version"), text("state"), text("region"), text("zone"),
		column("keeps_catalog", datum.BoolOID), text("host"), text("home_region"))
	streamsDesc = relation.SystemDesc("streams", firstOID+2,
		text("name"), bigint("stream_id"), bigint("replicas"), column("members", datum.TextArrayOID), bigint("lease_ms"),
		bigint("first_entry_id"), bigint("tail_entry_id"), column("created_at", datum.TimestamptzOID),
		bigint("retention_ms"), bigint("retention_bytes"), column("regions", datum.TextArrayOID), bigint("replication_factor"), bigint("copies"),
		bigint("max_lease_ms"), text("key"), column("metrics", datum.BoolOID), text("writers"), text("sequencer"),
		column("recovery_points", datum.Int8ArrayOID), text("key_constraint"),
		bigint("local_retention_ms"), bigint("local_bytes"), bigint("first_local_entry_id"), bigint("last_archived_entry_id"),
		bigint("archived_bytes"), bigint("first_archived_entry_id"), text("retries"), column("independent", datum.BoolOID),
		column("expiring_keys", datum.BoolOID), text("service"))
	settingsDesc = relation.SystemDesc("settings", firstOID+6,
		text("name"), text("value"), text("source"), text("description"), column("has_effect", datum.BoolOID))
)

// listNodes lists walle.nodes. It shows how much a node stores only to members of pg_read_all_stats.
func (w *schema) listNodes(ctx context.Context) ([][]query.Value, error) {
	watcher, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	watches := watcher.Has(rights.PgReadAllStats)
	snapshot, err := w.session.KnownCatalog(ctx)
	if err != nil {
		return nil, err
	}
	var ids []replication.NodeID
	for _, n := range snapshot.Nodes() {
		ids = append(ids, n.ID)
	}
	spaces := w.cluster.Engine.Status.Spaces(ctx, ids)
	system := snapshot.System()
	var rows [][]query.Value
	for i, n := range snapshot.Nodes() {
		streams, free, reserve, full := datum.Null, datum.Null, datum.Null, datum.Null
		if watches {
			streams = number(snapshot.StreamsOn(n.ID))
		}
		if watches && spaces[i].Known {
			free, reserve, full = number(spaces[i].Free), number(spaces[i].Reserve), datum.Bool(spaces[i].Full())
		}
		rows = append(rows, []query.Value{
			datum.String(n.Name), datum.String(fmt.Sprintf("%016x", uint64(n.ID))), datum.String(n.PeerAddr), datum.String(n.SQLAddr),
			datum.Bool(w.cluster.Alive(n.ID)), datum.String(n.Version), streams, free, reserve, full,
			number(uint64(snapshot.ClusterVersion())), datum.String(nodeState(snapshot, n.ID)), textOrNull(n.Region), textOrNull(n.Zone),
			datum.Bool(system.Has(n.ID)), textOrNull(n.HostName()), textOrNull(snapshot.HomeRegion()),
		})
	}
	return rows, nil
}

// nodeState is the state of a node, or "drained" when the cluster needs nothing that it has.
func nodeState(snapshot *state.Snapshot, id replication.NodeID) string {
	if snapshot.Drained(id) {
		return "drained"
	}
	return snapshot.StateOf(id).String()
}

func retriesOf(d state.Desc) query.Value {
	switch {
	case !d.Schema.HasHistories():
		return datum.Null
	case d.RowRetries == state.On:
		return datum.String("row")
	}
	return datum.String("group")
}

func (w *schema) listStreams(ctx context.Context, l listing) ([][]query.Value, error) {
	rows := make([][]query.Value, len(l.streams))
	for i, d := range l.streams {
		firstArchived, lastArchived, archivedBytes := archivedOf(d)
		key, constraint := keyOf(d), keyConstraintOf(d)
		if !w.session.ShowsKey(&d) {
			key, constraint = datum.Null, datum.Null
		}
		rows[i] = []query.Value{
			datum.String(d.Name), number(d.ID), number(len(d.Config.Members)), datum.TextArray(cluster.NodeNames(l.snapshot, d.Config.Members)),
			milliseconds(d.ClaimLease()),
			datum.Null, datum.Null, datum.Time(d.CreatedAt), limit(d.Retention.Age.Milliseconds()), limit(d.Retention.Bytes), regionsOf(d),
			number(l.snapshot.Factor(d)), datum.Null, limit(d.MaxLease.Milliseconds()), key,
			datum.Bool(d.Metrics == state.On), writersOf(d), datum.Null, recoveryPoints(d), constraint,
			limit(d.Local.Age.Milliseconds()), limit(d.Local.Bytes), datum.Null, lastArchived, archivedBytes, firstArchived,
			retriesOf(d), datum.Bool(d.Independent == state.On), datum.Bool(d.ExpiringKeys == state.On), textOrNull(d.Service),
		}
	}
	const first, tail, copies, sequencer, firstLocal = 5, 6, 12, 17, 22
	if l.needs(sequencer, sequencer) {
		if err := cluster.InParallel(ctx, len(l.streams), func(i int) {
			rows[i][sequencer] = w.sequencerOf(ctx, l.snapshot, l.streams[i])
		}); err != nil {
			return nil, err
		}
	}
	if l.needs(copies, copies) {
		if err := cluster.InParallel(ctx, len(l.streams), func(i int) {
			d := l.streams[i]
			rows[i][copies] = number(w.cluster.CopiesOf(ctx, d, cluster.AnyNode).Count(l.snapshot, d))
		}); err != nil {
			return nil, err
		}
	}
	if !l.needs(first, tail) && !l.needs(firstLocal, firstLocal) {
		return rows, nil
	}
	bounds, err := w.boundsOf(ctx, l)
	for i, b := range bounds {
		if b != nil {
			local, _ := w.cluster.Engine.Tiers.Local(l.streams[i].ID)
			rows[i][first], rows[i][tail], rows[i][firstLocal] = number(b.First), number(b.Commit), number(max(b.First, local.First))
		}
	}
	return rows, err
}

// keyOf is the name of a stream's key column; null if it has none.
func keyOf(d state.Desc) query.Value {
	if key, ok := d.Schema.KeyIndex(); ok {
		return datum.String(d.Schema.Columns[key].Name)
	}
	return datum.Null
}

// keyConstraintOf is UNIQUE or PRIMARY KEY; null if a stream's key is not unique.
func keyConstraintOf(d state.Desc) query.Value {
	if d.Schema.IsUnique() {
		return datum.String(string(d.Schema.Unique))
	}
	return datum.Null
}

// writersOf returns the value of a stream's option "writers".
func writersOf(d state.Desc) query.Value {
	if d.Shared {
		return datum.String("any")
	}
	return datum.String("one")
}

// recoveryPoints lists, for each recovery, the last entry that is known to have survived it.
func recoveryPoints(d state.Desc) query.Value {
	points := make([]query.Value, len(d.Rewinds))
	for i, r := range d.Rewinds {
		points[i] = number(r.Kept)
	}
	return datum.ArrayValue(datum.NewArray(datum.Int8OID, points))
}

// sequencerOf is the node that holds the lease of a shared stream; null if none is found.
func (w *schema) sequencerOf(ctx context.Context, snapshot *state.Snapshot, d state.Desc) query.Value {
	if !d.Shared {
		return datum.Null
	}
	replicas, _ := w.cluster.Engine.Status.Replicas(ctx, d.ID, d.Config) // without answers, no writer is found
	writer, ok := w.cluster.Engine.Status.WriterOf(ctx, d.ID, d.Config, replicas)
	if !ok {
		return datum.Null
	}
	return datum.String(cluster.NodeName(snapshot, writer.Node))
}

// regionsOf returns the regions in which the replicas of a stream may be, or null if they may be in any region.
func regionsOf(d state.Desc) query.Value {
	if len(d.Regions) == 0 {
		return datum.Null
	}
	return datum.TextArray(d.Regions)
}

// statusOf holds the status of each replica of one stream.
type statusOf struct {
	desc     state.Desc
	replicas []status.Replica
}

// statuses asks the members of some streams.
func (w *schema) statuses(ctx context.Context, descs []state.Desc) ([]statusOf, error) {
	list := make([]statusOf, len(descs))
	errs := make([]error, len(descs))
	err := cluster.InParallel(ctx, len(descs), func(i int) {
		list[i].desc = descs[i]
		list[i].replicas, errs[i] = w.cluster.Engine.Status.Replicas(ctx, descs[i].ID, descs[i].Config)
	})
	for _, e := range errs {
		if e != nil && err == nil {
			err = e
		}
	}
	return list, err
}

func (w *schema) listSettings(context.Context) ([][]query.Value, error) {
	var rows [][]query.Value
	for _, p := range w.session.Settings() {
		rows = append(rows, []query.Value{
			datum.String(p.Name), datum.String(p.Value), datum.String(p.Source), datum.String(p.Description), datum.Bool(p.HasEffect),
		})
	}
	return rows, nil
}
