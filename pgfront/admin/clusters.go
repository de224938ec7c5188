package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// CREATE, ALTER and DROP CLUSTER give names to clusters. To a client, each is a database.

// CreateClusterStmt is CREATE CLUSTER [IF NOT EXISTS] c WITH (…): it names another cluster.
type CreateClusterStmt struct {
	sql.Source
	Cluster     string
	IfNotExists bool
	Options     []sql.Option
}

func (stmt *CreateClusterStmt) Parse(p *sql.Parser) {
	stmt.IfNotExists = p.Maybe("if", "not", "exists")
	stmt.Cluster = p.Identifier()
	p.Expect("with")
	stmt.Options = p.Options()
}

func (stmt *CreateClusterStmt) Object() string { return stmt.Cluster }

// CreateCluster runs CREATE CLUSTER.
func CreateCluster(ctx context.Context, s Session, stmt *CreateClusterStmt) error {
	if err := checkClusterName(s, stmt.Cluster); err != nil {
		return err
	}
	to, connect, err := readCluster(stmt, stmt.Cluster, stmt.Options)
	if err == nil {
		err = s.Cluster().Remote.Create(ctx, to, connect)
	}
	if errors.Is(err, state.ErrClusterExists) && stmt.IfNotExists {
		noticeSkipped(s, "cluster \"%s\" already exists, skipping", stmt.Cluster)
		err = nil
	}
	return clusterError(stmt.Cluster, err)
}

// AlterClusterStmt is ALTER CLUSTER [IF EXISTS] c followed by SetOptions, ResetOptions or RenameStream. A SET or RESET
// without a cluster name applies to this cluster.
type AlterClusterStmt struct {
	sql.Source
	Cluster  string
	IfExists bool
	Action   sql.AlterAction
	Force    bool // give up the previous locations of the archive
}

func (stmt *AlterClusterStmt) Parse(p *sql.Parser) {
	if !p.AtList("set") && !p.AtList("reset") {
		stmt.IfExists = p.Maybe("if", "exists")
		stmt.Cluster = p.Identifier()
	}
	switch {
	case p.Maybe("rename", "to"):
		stmt.Action = sql.RenameStream{To: p.Identifier()}
	case p.Maybe("reset"):
		options := p.OptionNames()
		stmt.Action = sql.ResetOptions{Options: options}
		stmt.Force = slices.ContainsFunc(options, isLocation) && p.Maybe("force")
	default:
		p.Expect("set")
		options := p.Options()
		stmt.Action = sql.SetOptions{Options: options}
		stmt.Force = (slices.ContainsFunc(options, isLocation) || slices.ContainsFunc(options, isTimeline)) && p.Maybe("force")
	}
}

// options returns the options of a SET or RESET.
func (stmt *AlterClusterStmt) options() (options []sql.Option, sets bool) {
	if set, ok := stmt.Action.(sql.SetOptions); ok {
		return set.Options, true
	}
	return stmt.Action.(sql.ResetOptions).Options, false
}

func (stmt *AlterClusterStmt) Object() string { return stmt.Cluster }

// AlterCluster runs ALTER CLUSTER.
func AlterCluster(ctx context.Context, s Session, stmt *AlterClusterStmt) error {
	rename, ok := stmt.Action.(sql.RenameStream)
	if ok {
		return renameCluster(ctx, s, stmt, rename.To)
	}
	options, sets := stmt.options()
	if slices.ContainsFunc(options, isHomeRegion) {
		return setHomeRegion(ctx, s, stmt)
	}
	if slices.ContainsFunc(options, isMaxBackupAge) {
		return setMaxBackupAge(ctx, s, stmt)
	}
	if slices.ContainsFunc(options, isPurgeInterval) {
		return setPurgeInterval(ctx, s, stmt)
	}
	if slices.ContainsFunc(options, isArchiveOption) {
		return alterArchive(ctx, s, stmt)
	}
	if !sets || stmt.Cluster == "" || slices.ContainsFunc(options, isCatalogReplicas) {
		return sizeCatalog(ctx, s, stmt)
	}
	if err := checkClusterName(s, stmt.Cluster); err != nil {
		return err
	}
	to, connect, err := readCluster(stmt, stmt.Cluster, options)
	if err == nil {
		err = s.Cluster().Remote.Readdress(ctx, to, connect)
	}
	return clusterError(stmt.Cluster, unlessAbsent(s, stmt.Cluster, stmt.IfExists, err))
}

// checkThisCluster returns an error if a statement names another cluster. It is for options that each cluster can set
// only for itself.
func checkThisCluster(s Session, stmt *AlterClusterStmt, what string) error {
	v := s.Cluster()
	if named, ok := v.Catalog.Snapshot().Cluster(stmt.Cluster); stmt.Cluster == "" || stmt.Cluster == v.Database || ok && named.IsSelf() {
		return nil
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "\"%s\" is not the name of this cluster", stmt.Cluster).
		WithDetail("Each cluster sets %s for itself.", what).
		WithHint("Connect to that cluster, and use ALTER CLUSTER %s.", quote.Name(v.Database))
}

// renameCluster renames another cluster, or gives this cluster a new name. This cluster also keeps its old names.
func renameCluster(ctx context.Context, s Session, stmt *AlterClusterStmt, to string) error {
	if err := checkClusterName(s, to); err != nil {
		return err
	}
	var err error
	if stmt.Cluster == s.Cluster().Database {
		err = s.Cluster().Remote.NameSelf(ctx, to)
	} else {
		err = s.Cluster().Remote.Rename(ctx, stmt.Cluster, to)
	}
	if errors.Is(err, state.ErrClusterExists) {
		return clusterError(to, err)
	}
	return clusterError(stmt.Cluster, unlessAbsent(s, stmt.Cluster, stmt.IfExists, err))
}

// DropClusterStmt is DROP CLUSTER [IF EXISTS] c.
type DropClusterStmt struct {
	sql.Source
	Cluster  string
	IfExists bool
}

func (stmt *DropClusterStmt) Parse(p *sql.Parser) {
	stmt.IfExists = p.Maybe("if", "exists")
	stmt.Cluster = p.Identifier()
}

func (stmt *DropClusterStmt) Object() string { return stmt.Cluster }

// DropCluster runs DROP CLUSTER.
func DropCluster(ctx context.Context, s Session, stmt *DropClusterStmt) error {
	if err := checkClusterName(s, stmt.Cluster); err != nil {
		return err
	}
	err := s.Cluster().Remote.Drop(ctx, stmt.Cluster)
	return clusterError(stmt.Cluster, unlessAbsent(s, stmt.Cluster, stmt.IfExists, err))
}

// unlessAbsent turns the error about a cluster that does not exist into a notice if the statement says IF EXISTS.
func unlessAbsent(s Session, name string, ifExists bool, err error) error {
	if !ifExists || !errors.Is(err, state.ErrNoCluster) {
		return err
	}
	noticeSkipped(s, "cluster \"%s\" does not exist, skipping", name)
	return nil
}

func noticeSkipped(s Session, format, name string) {
	s.Notice("NOTICE", &pgerror.Error{Code: pgerrcode.SuccessfulCompletion, Message: fmt.Sprintf(format, name)})
}

// checkClusterName returns an error if a name is reserved. Tools connect to some databases, such as "postgres", by
// default.
func checkClusterName(s Session, name string) error {
	if slices.Contains([]string{s.Cluster().Database, login.MaintenanceDatabase, "template0", "template1"}, name) {
		return &pgerror.Error{
			Code:    pgerrcode.ReservedName,
			Message: fmt.Sprintf("cluster name \"%s\" is reserved", name),
			Detail:  fmt.Sprintf("The databases \"%s\" and \"%s\" are this cluster.", s.Cluster().Database, login.MaintenanceDatabase),
		}
	}
	return nil
}

// readCluster reads the options of CREATE and ALTER CLUSTER.
func readCluster(stmt sql.Statement, name string, options []sql.Option) (to state.Cluster, connect bool, err error) {
	to.Name, connect = name, true
	for _, opt := range options {
		switch {
		case opt.Name == "address" && opt.Kind == sql.OptionString:
			for a := range strings.SplitSeq(opt.Value, ",") {
				to.Addresses = append(to.Addresses, strings.TrimSpace(a))
			}
		case opt.Name == "connect" && opt.Kind == sql.OptionBool:
			connect = opt.Value == "true"
		case opt.Name == "address", opt.Name == "connect":
			return to, connect, sql.InvalidValue(stmt, opt, "")
		default:
			return to, connect, sql.OptionError(stmt, opt, fmt.Sprintf("unrecognized option \"%s\" of a cluster", opt.Name))
		}
	}
	return to, connect, nil
}

// clusterError turns an error of the catalog about a cluster into one for the client.
func clusterError(name string, err error) error {
	var failed *engine.Error
	switch {
	case errors.Is(err, state.ErrNoCluster):
		return pgerror.Newf(pgerrcode.InvalidCatalogName, "cluster \"%s\" does not exist", name)
	case errors.Is(err, state.ErrClusterExists):
		return pgerror.Newf(pgerrcode.DuplicateDatabase, "cluster \"%s\" already exists", name)
	case errors.Is(err, remote.ErrNoAnswer) && errors.As(err, &failed):
		return &pgerror.Error{
			Code:    pgerrcode.SQLClientUnableToEstablishSQLConnection,
			Message: fmt.Sprintf("no node of cluster \"%s\" answers", name),
			Detail:  failed.Detail,
			Hint:    "The address is that of nodes for other nodes (--peer). If the cluster is down now, add the option connect = false.",
		}
	}
	return err
}
