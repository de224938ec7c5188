package instance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/wal"
)

// Inspect describes the data directory, except for the field Matches. It fails while any server process still uses
// the directory.
func (in *Instance) Inspect(ctx context.Context) (decide.Directory, error) {
	m, err := in.Membership()
	d := decide.Directory{Empty: in.Empty(), Member: m.Seen.Entry != 0, Invalid: m.Invalid, Traces: in.Traces(ctx, m)}
	if err != nil || d.Empty || d.Invalid {
		return d, err
	}
	return in.inspect(ctx, d)
}

// InspectFiles is like Inspect, but ignores the Membership. It is for a directory that is about to be adopted.
func (in *Instance) InspectFiles(ctx context.Context) (decide.Directory, error) {
	m, _ := in.Membership()
	if m.Invalid && m.Seal != decide.Sealed && !in.Traces(ctx, m).Altered() {
		if past, _ := in.Past(ctx, m); !past.Restarted {
			return decide.Directory{}, in.Refuse(errors.New("a rewind may have changed half of it"))
		}
	}
	return in.inspect(ctx, decide.Directory{})
}

func (in *Instance) inspect(ctx context.Context, d decide.Directory) (decide.Directory, error) {
	checkpoint, err := in.readControl(ctx, &d.Database)
	if err != nil {
		return d, in.Refuse(err)
	}
	if err := in.checkWALLevel(ctx); err != nil {
		return d, in.Refuse(err)
	}
	if err := in.releaseStaleLocks(""); err != nil {
		return d, err
	}
	// Make sure that no backends of a killed postmaster are left, since they could still add to the WAL. To show this
	// setting, PostgreSQL locks the directory, which fails while such backends exist.
	if _, err := in.show(ctx, "data_checksums"); err != nil {
		if !d.Member {
			err = in.Refuse(err)
		}
		return d, err
	}
	if d.Copied = exists(in.path("backup_label")); !d.Copied {
		var found wal.Extent
		d.History, found, err = in.WAL(d.SegmentSize).end(checkpoint)
		d.End, d.LastCommit = found.End, max(found.LastCommit, checkpoint)
	}
	return d, err
}

// checkWALLevel refuses wal_level = minimal. No standby can replay past the record that sets this level, so no
// server could ever start again once that record is in the stream.
func (in *Instance) checkWALLevel(ctx context.Context) error {
	level, err := in.show(ctx, "wal_level")
	if level == "minimal" {
		return errors.New("wal_level = minimal keeps changes out of the WAL: set it to replica")
	}
	return err
}

// readControl fills in db, and returns the position of the last checkpoint.
func (in *Instance) readControl(ctx context.Context, db *decide.Database) (wal.Position, error) {
	version, err := os.ReadFile(in.path("PG_VERSION"))
	if err != nil {
		return 0, fmt.Errorf("it is neither empty nor a data directory: %w", err)
	}
	db.Major = in.Programs.Major
	if major := strings.TrimSpace(string(version)); major != fmt.Sprint(db.Major) {
		return 0, fmt.Errorf("it needs PostgreSQL %s, but the programs have version %d: set --bin", major, db.Major)
	}
	control, err := in.control(ctx)
	if err != nil {
		return 0, err
	}
	var checkpoint, level string
	var pageSize int
	err = errors.Join(
		control.scan("Database system identifier:", &db.SystemID),
		control.scan("Bytes per WAL segment:", &db.SegmentSize),
		control.scan("WAL block size:", &pageSize),
		control.scan("wal_level setting:", &level),
		control.scan("Latest checkpoint location:", &checkpoint))
	if err != nil {
		return 0, err
	}
	if level == "minimal" {
		return 0, errors.New("it last ran with wal_level = minimal: set that to replica, and start and stop PostgreSQL")
	}
	if pageSize != wal.PageSize || db.SegmentSize == 0 {
		return 0, fmt.Errorf("WAL with pages of %d bytes in segments of %d is not supported", pageSize, db.SegmentSize)
	}
	return wal.ParsePosition(checkpoint)
}

// control is the output of pg_controldata.
type control string

func (in *Instance) control(ctx context.Context) (control, error) {
	cmd := in.Programs.command(ctx, "pg_controldata", in.Data)
	cmd.Env = append(cmd.Env, "LC_ALL=C")
	text, err := output(cmd)
	return control(text), err
}

func (c control) value(label string) string {
	_, rest, _ := strings.Cut(string(c), label)
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}

func (c control) scan(label string, value any) error {
	if _, err := fmt.Sscan(c.value(label), value); err != nil {
		return fmt.Errorf("pg_controldata does not print %q", label)
	}
	return nil
}

// CheckAdoption refuses a database that would lose data under walle postgres. With emptyUnlogged, the loss of the
// rows of unlogged tables is accepted.
func (in *Instance) CheckAdoption(emptyUnlogged bool) error {
	if found, _ := fs.Glob(os.DirFS(in.Data), "pg_tblspc/*"); len(found) > 0 {
		return in.Refuse(errors.New("it has tablespaces, which are not supported"))
	}
	if !emptyUnlogged && in.HasUnlogged() {
		return in.Refuse(errors.New("it has unlogged tables, which every start would empty: " +
			"change them with ALTER TABLE … SET LOGGED, or pass --empty-unlogged"))
	}
	return nil
}

// HasUnlogged reports whether any database has an unlogged table or sequence. It lists all their files.
func (in *Instance) HasUnlogged() bool {
	found, _ := fs.Glob(os.DirFS(in.Data), "base/*/*_init")
	return len(found) > 0
}
