package storetest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Damage flips a bit of victim in each table or blob file that contains it. No compaction may be
// under way. victim must be unique, and must be stored uncompressed.
func Damage(fs vfs.FS, dir string, victim []byte) error {
	return findVictim(fs, dir, victim, func(path, _ string, at int) error { return flipBit(fs, path, at) })
}

// DamageKey is like Damage, but victim must be in a blob file, and DamageKey damages the first block of the table that
// was flushed with that file.
func DamageKey(fs vfs.FS, dir string, victim []byte) error {
	return findVictim(fs, dir, victim, func(_, table string, _ int) error { return flipBit(fs, table, 0) })
}

// IsDataFile reports whether a file is a table or a blob file.
func IsDataFile(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

// findVictim calls the function hit for each file that contains victim. The argument table names the newest table that
// was created before that file.
func findVictim(fs vfs.FS, dir string, victim []byte, hit func(path, table string, at int) error) error {
	db := fs.PathJoin(dir, "db")
	names, err := fs.List(db)
	if err != nil {
		return err
	}
	slices.Sort(names)
	table, missing := "", fmt.Errorf("%q is in no file of %s", victim, db)
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !IsDataFile(name) }) {
		path := fs.PathJoin(db, name)
		content, err := readFile(fs, path)
		if at := bytes.Index(content, victim); at >= 0 {
			missing, err = nil, hit(path, table, at)
		}
		if err != nil && !oserror.IsNotExist(err) { // an open store deletes obsolete files in the background
			return err
		}
		if strings.HasSuffix(name, ".sst") {
			table = path
		}
	}
	return missing
}

func readFile(fs vfs.FS, path string) ([]byte, error) {
	file, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(file)
	return content, errors.Join(err, file.Close())
}

func flipBit(fs vfs.FS, path string, at int) error {
	content, err := readFile(fs, path)
	if err != nil {
		return err
	}
	content[at] ^= 1
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Sync(), file.Close())
}
