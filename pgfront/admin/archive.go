package admin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

func isArchiveOption(opt sql.Option) bool {
	return slices.Contains([]string{"archive", "archive_endpoint", "archive_delete_after", "archive_timeline"}, opt.Name)
}

// archiveChange is what ALTER CLUSTER asks of the archive. A nil field stays as it is, and a zero value is a RESET.
type archiveChange struct {
	location    *state.Location
	deleteAfter *time.Duration
}

// alterArchive runs ALTER CLUSTER with the options of the archive.
func alterArchive(ctx context.Context, s Session, stmt *AlterClusterStmt) error {
	if options, _ := stmt.options(); slices.ContainsFunc(options, isTimeline) {
		return chooseTimeline(ctx, s, stmt)
	}
	change, err := readArchiveChange(stmt)
	if err != nil {
		return err
	}
	if err := checkThisCluster(s, stmt, "its archive"); err != nil {
		return err
	}
	if change.location != nil {
		if err := relocateArchive(ctx, s, *change.location, stmt.Force); err != nil {
			return err
		}
	}
	if change.deleteAfter == nil {
		return nil
	}
	return s.Cluster().Archive.SetDeleteAfter(ctx, *change.deleteAfter)
}

func relocateArchive(ctx context.Context, s Session, to state.Location, force bool) error {
	before, err := s.Cluster().Catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	how := archive.Departure{Force: force, OnNoNote: func(cause *archive.NoteError) { warnUnnoted(s, cause) }}
	if to.URL == "" {
		err = s.Cluster().Archive.Reset(ctx, how)
	} else {
		err = s.Cluster().Archive.Set(ctx, to, how)
	}
	if cause, ok := errors.AsType[*archive.NoteError](err); ok {
		return errUnnoted(cause, to)
	}
	if err != nil {
		return explainSetup(to, err)
	}
	noticeRelocation(s, before.Archive(), to, force)
	warnIfForeign(ctx, s)
	warnOfOrphans(ctx, s)
	return nil
}

// warnOfOrphans warns if the archive holds streams that the cluster does not know, as it may after a return to an
// earlier location. It says nothing during a recovery, which has yet to add the streams that it finds there.
func warnOfOrphans(ctx context.Context, s Session) {
	if _, recovering := s.Cluster().Catalog.Snapshot().AwaitsRemaining(); recovering {
		return
	}
	if orphans, _ := s.Cluster().Archive.Orphans(ctx); orphans != nil { // walle.archive shows the errors of the store
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the archive has streams that the cluster does not have").
			WithDetail("Their ids are %d. The cluster will not delete them, and a restore may bring them back.", orphans).
			WithHint("walle restore --list shows their names. To be rid of them, move the archive to an empty location, and then delete this one."))
	}
}

func explainSetup(to state.Location, err error) error {
	if errors.Is(err, state.ErrMovedOn) {
		return pgerror.Newf(pgerrcode.ObjectInUse, "another session has changed the archive at the same time").
			WithHint("Look at walle.archive, and try again.")
	}
	failed, ok := errors.AsType[*archive.SetupError](err)
	if !ok {
		return err
	}
	needs := "the same directory mounted at this path, and the right to write there"
	if isBucket(to.URL) {
		needs = "credentials in its environment to get, put, list and delete objects. " +
			"Set archive_endpoint for a store other than Amazon S3"
	}
	return pgerror.Newf(pgerrcode.IOError, "node \"%s\" cannot use the archive \"%s\"", failed.Node, to.URL).
		WithDetail("Cause: %s.", strings.TrimSuffix(failed.Err.Error(), ".")).
		WithHint("The archive was not changed. Every node must be running, and needs %s.", needs)
}

func readArchiveChange(stmt *AlterClusterStmt) (change archiveChange, err error) {
	options, sets := stmt.options()
	var to state.Location
	for _, opt := range options {
		switch {
		case !isArchiveOption(opt):
			err = sql.OptionError(stmt, opt, fmt.Sprintf("unrecognized option \"%s\" of the archive", opt.Name))
		case opt.Name == "archive_delete_after":
			change.deleteAfter = new(time.Duration)
			if sets {
				*change.deleteAfter, err = deleteAfterOption(stmt, opt)
			}
		case opt.Name == "archive":
			change.location = &to
			if sets {
				to.URL, err = locationOption(stmt, opt)
			}
		case !slices.ContainsFunc(options, isLocation):
			err = sql.OptionError(stmt, opt, "option \"archive_endpoint\" can be changed only together with \"archive\"")
		case sets:
			to.Endpoint, err = endpointOption(stmt, opt)
		}
		if err != nil {
			return change, err
		}
	}
	if to.Endpoint != "" && !isBucket(to.URL) {
		return change, pgerror.Newf(pgerrcode.InvalidParameterValue, "option \"archive_endpoint\" does not apply to a directory")
	}
	return change, nil
}

// ParseLocation checks a location as ALTER CLUSTER does. The endpoint may be empty. It applies only if the location is
// a bucket.
func ParseLocation(address, endpoint string) (at state.Location, err error) {
	stmt := new(AlterClusterStmt)
	at.URL, err = locationOption(stmt, sql.Option{Name: "archive", Value: address})
	if err == nil && endpoint != "" && isBucket(at.URL) {
		at.Endpoint, err = endpointOption(stmt, sql.Option{Name: "archive_endpoint", Value: endpoint})
	}
	return at, err
}

func isLocation(opt sql.Option) bool { return opt.Name == "archive" }

func isBucket(location string) bool { return strings.HasPrefix(location, "s3://") }

// locationOption returns a location in its shortest form, so that another spelling does not start a move.
func locationOption(stmt sql.Statement, opt sql.Option) (string, error) {
	if err := checkAddress(stmt, opt); err != nil {
		return "", err
	}
	if filepath.IsAbs(opt.Value) {
		return filepath.Clean(opt.Value), nil
	}
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(opt.Value, "s3://"), "/")
	if !isBucket(opt.Value) || bucket == "" {
		return "", sql.InvalidValue(stmt, opt, "Give 's3://bucket/prefix', or the absolute path of a directory that all nodes share.")
	}
	return "s3://" + bucket + strings.TrimSuffix(path.Clean("/"+prefix), "/"), nil
}

func endpointOption(stmt sql.Statement, opt sql.Option) (string, error) {
	if err := checkAddress(stmt, opt); err != nil {
		return "", err
	}
	if u, err := url.Parse(opt.Value); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", sql.InvalidValue(stmt, opt, "Give the URL of the store, such as 'https://s3.example.com'.")
	}
	return strings.TrimRight(opt.Value, "/"), nil
}

// addressBytesMax leaves room for the names of objects: a key in S3 has at most 1024 bytes.
const addressBytesMax = 512

// checkAddress refuses an address that must not be stored in the catalog, such as one with credentials. Its errors do
// not quote the value.
func checkAddress(stmt sql.Statement, opt sql.Option) error {
	switch {
	case sql.MayHaveCredentials(opt.Value):
		return sql.OptionError(stmt, opt, fmt.Sprintf("option \"%s\" must not contain credentials or parameters", opt.Name)).
			WithHint("Give each node its credentials in the environment, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.")
	case len(opt.Value) > addressBytesMax || strings.ContainsFunc(opt.Value, unicode.IsControl):
		return sql.OptionError(stmt, opt, fmt.Sprintf("invalid value for option \"%s\"", opt.Name)).
			WithHint("It has at most %d bytes, and no control characters.", addressBytesMax)
	}
	return nil
}

func deleteAfterOption(stmt sql.Statement, opt sql.Option) (time.Duration, error) {
	age, err := ageOption(stmt, opt)
	if err != nil || age <= 0 {
		return 0, sql.InvalidValue(stmt, opt, "Give a time above zero with its unit, such as '1d', '12h' or '30min', but not m.")
	}
	return age, nil
}
