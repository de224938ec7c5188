package scripts

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/internal/atomicfile"
	"github.com/walle-log/walle/internal/slt"
	"github.com/walle-log/walle/internal/usertext"
)

const (
	extension = ".slt"
	fileMost  = 64 << 20 // bytes
)

// A file is a script, with the bytes that it was read from.
type file struct {
	*slt.Script
	saved []byte
}

// readFiles reads the scripts that paths name, each once. Its error lists all scripts that are wrong, or that admit
// refuses.
func readFiles(paths []string, admit func(*slt.Script) error) ([]file, error) {
	var names []string
	var errs []error
	for _, path := range paths {
		found, err := find(path)
		names, errs = append(names, found...), append(errs, err)
	}
	var files []file
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		f, err := readFile(name)
		if err == nil {
			err = admit(f.Script)
		}
		files, errs = append(files, f), append(errs, err)
	}
	return files, errors.Join(errs...)
}

// find returns path if that is a file, and otherwise the scripts in and below it. It leaves out hidden files and
// directories, in which editors keep their locks and copies.
func find(path string) (names []string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []string{filepath.Clean(path)}, nil
	}
	err = fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		switch hidden := name != "." && strings.HasPrefix(entry.Name(), "."); {
		case hidden && entry.IsDir():
			return fs.SkipDir
		case !hidden && !entry.IsDir() && strings.EqualFold(filepath.Ext(name), extension):
			names = append(names, filepath.Join(path, name))
		}
		return nil
	})
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("%s: the directory has no %s file", path, extension)
	}
	return names, err
}

func readFile(name string) (file, error) {
	if slt.IsSQLite(name) {
		return file{}, fmt.Errorf("%s: that extension stands for SQLite's format, which checks less; rename the file to end in %s", name, extension)
	}
	saved, err := os.ReadFile(name)
	if err != nil {
		return file{}, err
	}
	text, err := usertext.ReadAll(bytes.NewReader(saved), fileMost)
	if err != nil {
		return file{}, fmt.Errorf("%s: %w", name, err)
	}
	if err := checkLines(name, text); err != nil {
		return file{}, err
	}
	script, err := slt.Parse(name, text)
	if err != nil {
		return file{}, err
	}
	if script.Checks() == 0 {
		return file{}, fmt.Errorf("%s: the script checks nothing: it has no statement, query or notice", name)
	}
	return file{Script: script, saved: saved}, nil
}

// checkLines refuses a text in an older encoding, or with line endings that the parser would not see.
func checkLines(name, text string) error {
	for i, line := range strings.Split(text, "\n") {
		switch {
		case !utf8.ValidString(line):
			return fmt.Errorf("%s:%d: the line is not UTF-8; save the file as UTF-8", name, i+1)
		case strings.Contains(strings.TrimSuffix(line, "\r"), "\r"):
			return fmt.Errorf("%s:%d: the line has a carriage return without a line feed; end lines with LF or CRLF", name, i+1)
		}
	}
	return nil
}

// rewrite replaces the file in one step by one that expects the actual outcomes. The file keeps its encoding and its
// permissions, and a symbolic link to it stays a link.
func (f file) rewrite(problems []slt.Problem) error {
	text := f.Rewrite(problems)
	if _, err := slt.Parse(f.Name, text); err != nil {
		return fmt.Errorf("the result would not be a script: %w", err)
	}
	data, err := usertext.EncodeLike(f.saved, text)
	if err != nil {
		return err
	}
	path, err := filepath.EvalSymlinks(f.Name)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	now, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if !bytes.Equal(now, f.saved) {
		return errors.New("the file has changed since it was read")
	}
	return atomicfile.Write(path, data, info.Mode().Perm())
}
