package instance

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/atomicfile"
)

// Draft returns an instance for the draft: the temporary directory in which a new data directory is prepared.
// Install renames the draft into place, so a crash never leaves half a data directory.
func (in *Instance) Draft() *Instance {
	draft := *in
	draft.Data = filepath.Join(in.private, "new")
	return &draft
}

// Create runs initdb for the draft.
func (in *Instance) Create(ctx context.Context) error {
	draft := in.Draft()
	if err := os.RemoveAll(draft.Data); err != nil {
		return err
	}
	args := []string{"--pgdata", draft.Data, "--username", in.Superuser, "--encoding=UTF8", "--data-checksums", "--no-sync",
		"--auth-host=scram-sha-256"}
	if password := in.Password(); password == "" {
		args = append(args, "--auth-local=peer")
	} else {
		file := filepath.Join(in.private, "password")
		defer os.Remove(file)
		if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
			return err
		}
		args = append(args, "--auth-local=scram-sha-256", "--pwfile", file)
	}
	if err := run(in.Programs.command(ctx, "initdb", args...), nil); err != nil {
		return in.Refuse(err)
	}
	rules, err := os.ReadFile(draft.path("pg_hba.conf"))
	if err != nil {
		return err
	}
	return os.WriteFile(draft.path("pg_hba.conf"), append(rules, "host all all all scram-sha-256\n"...), 0o600)
}

// Unpack fills the draft from the tar file that download writes.
func (in *Instance) Unpack(download func(io.Writer) error) error {
	dir := in.Draft().Data
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	r, w := io.Pipe()
	extracted := make(chan error)
	go func() {
		err := extract(r, dir)
		r.CloseWithError(err)
		extracted <- err
	}()
	w.CloseWithError(download(w))
	if err := <-extracted; err != nil {
		return errors.Join(err, os.RemoveAll(dir)) // the disk may be full
	}
	return nil
}

func extract(r io.Reader, dir string) error {
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		switch {
		case err == io.EOF:
			_, err = io.Copy(io.Discard, r) // a wrong checksum is reported last
			return err
		case err != nil:
		case filepath.IsLocal(h.Name) && h.Typeflag == tar.TypeDir:
			err = os.MkdirAll(filepath.Join(dir, h.Name), 0o700)
		case filepath.IsLocal(h.Name) && h.Typeflag == tar.TypeReg:
			err = createFile(filepath.Join(dir, h.Name), archive)
		default:
			err = fmt.Errorf("the base backup has the unexpected file %q", h.Name)
		}
		if err != nil {
			return err
		}
	}
}

func createFile(path string, content io.Reader) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

// Install makes the draft the data directory. It moves any previous data directory aside, and returns its new path
// (P10).
func (in *Instance) Install(ctx context.Context) (aside string, err error) {
	draft := in.Draft()
	if err := run(in.Programs.command(ctx, "initdb", "--sync-only", draft.Data), nil); err != nil {
		return "", err
	}
	if aside, err = in.MoveAside(); err != nil {
		return "", err
	}
	if err := os.Rename(draft.Data, in.Data); err != nil {
		return aside, err
	}
	return aside, errors.Join(in.restoreConfig(), atomicfile.SyncDir(filepath.Dir(in.Data)))
}

// MoveAside makes way for a new data directory, which will get this machine's configuration. It returns the new
// path of the present directory, or "" if that was empty (P10).
func (in *Instance) MoveAside() (aside string, err error) {
	if in.Empty() {
		return "", remove(in.Data)
	}
	if err := in.saveConfig(); err != nil {
		return "", err
	}
	aside = in.Data + ".old-" + time.Now().UTC().Format("20060102T150405.000")
	if err := os.Rename(in.Data, aside); err != nil {
		return "", err
	}
	return aside, atomicfile.SyncDir(filepath.Dir(in.Data))
}

// SupplyConfig writes those configuration files that the directory lacks, as with Debian's layout, and returns their names.
func (in *Instance) SupplyConfig() (names []string, err error) {
	defaults := map[string]string{
		"postgresql.conf": "", "pg_ident.conf": "", "pg_hba.conf": "local all all peer\nlocal replication all peer\n",
	}
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		if !exists(in.path(name)) {
			names = append(names, name)
			err = errors.Join(err, os.WriteFile(in.path(name), []byte(defaults[name]), 0o600))
		}
	}
	return names, err
}

// Rewind undoes the changes that the primary lacks. The parameter primary is a session on the primary, which was
// opened at the given address. After an error the directory is unusable.
func (in *Instance) Rewind(ctx context.Context, address string, primary *pgconn.PgConn) error {
	source, err := in.sameServer(ctx, address, primary)
	if err != nil {
		return err
	}
	if err := in.saveConfig(); err != nil {
		return err
	}
	// pg_rewind would do the crash recovery itself, but its checkpoint would recycle the WAL that it reads next.
	if err := in.RunAlone(ctx); err != nil {
		return err
	}
	rewind := in.clientCommand(ctx, "pg_rewind", "--target-pgdata", in.Data, "--source-server", source)
	if err := run(rewind, nil); err != nil {
		return err
	}
	if !exists(in.path("backup_label")) {
		return errors.New("pg_rewind has found nothing to undo")
	}
	return in.restoreConfig()
}

func (in *Instance) savedConfig() string { return filepath.Join(in.private, "config") }

// saveConfig copies this machine's configuration, unless a failed rewind has left a copy.
func (in *Instance) saveConfig() error {
	if exists(in.savedConfig()) {
		return nil
	}
	temporary := in.savedConfig() + atomicfile.TempSuffix
	if err := errors.Join(os.RemoveAll(temporary), os.Mkdir(temporary, 0o700), copyConfig(in.Data, temporary)); err != nil {
		return err
	}
	return errors.Join(os.Rename(temporary, in.savedConfig()), atomicfile.SyncDir(in.private))
}

func (in *Instance) restoreConfig() error {
	if !exists(in.savedConfig()) {
		return nil
	}
	if err := copyConfig(in.savedConfig(), in.Data); err != nil {
		return err
	}
	return os.RemoveAll(in.savedConfig())
}

func copyConfig(from, to string) error {
	files, err := os.ReadDir(from)
	for _, f := range files {
		if !f.IsDir() && slices.Contains([]string{".conf", ".crt", ".key", ".pem", ".crl"}, filepath.Ext(f.Name())) {
			err = errors.Join(err, copyFile(filepath.Join(from, f.Name()), filepath.Join(to, f.Name())))
		}
	}
	return err
}

func copyFile(from, to string) error {
	if target, err := os.Readlink(from); err == nil {
		return errors.Join(remove(to), os.Symlink(target, to))
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return atomicfile.Write(to, data, 0o600)
}
