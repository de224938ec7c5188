package load

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/walle-log/walle/internal/atomicfile"
)

// markFile is the path of the file that stores a load's progress, which is called its mark. If the path is empty, the
// mark is not stored.
type markFile string

const (
	markSuffix = ".load"
	newSuffix  = ".new" // release 0.2 may have left such a file
	lockSuffix = ".lock"
	// markPrefix is how every stored mark begins.
	markPrefix = `{"inputs":`
)

// lock keeps other runs from using the mark until unlock is called or the process ends. The claim is not enough,
// because a run does not hold it while reconnecting.
func (f markFile) lock() (unlock func(), err error) {
	for f != "" {
		file, err := os.OpenFile(string(f)+lockSuffix, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return nil, errNotSaved(err)
		}
		// Other errors mean that the file system has no locks.
		if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
			file.Close()
			return nil, fmt.Errorf("another run of walle load is using %s", f)
		}
		locked, _ := file.Stat()
		if named, _ := os.Stat(file.Name()); os.SameFile(locked, named) {
			return func() { _, _ = os.Remove(file.Name()), file.Close() }, nil
		}
		file.Close() // the previous run has removed it meanwhile
	}
	return func() {}, nil
}

// read returns the stored mark, or nil if there is none.
func (f markFile) read() (*mark, error) {
	if err := f.checkReplaceable(); err != nil || f == "" {
		return nil, err
	}
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(text) == 0 {
		return nil, nil
	}
	m := new(mark)
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	if err != nil {
		return nil, fmt.Errorf("read the progress of an earlier run from %s: %w", f, err)
	}
	return m, nil
}

// checkReplaceable returns an error if the file exists and has other content than a mark.
func (f markFile) checkReplaceable() error {
	if _, err := os.Stat(string(f)); err == nil && !emptyOrMark(string(f)) {
		return fmt.Errorf("%s is not the progress of a load; name another file with --resume", f)
	}
	return nil
}

func emptyOrMark(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, int64(len(markPrefix))))
	return err == nil && (len(head) == 0 || bytes.Equal(head, []byte(markPrefix)))
}

// write returns once the mark is on disk.
func (f markFile) write(m *mark) error {
	if f == "" {
		return nil
	}
	text, err := json.Marshal(m)
	if err == nil {
		err = atomicfile.Write(string(f), text, 0o600)
	}
	return errNotSaved(err)
}

func errNotSaved(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("save the progress of the load (--resume names another file for it): %w", err)
}

func (f markFile) remove() error {
	if err := os.Remove(string(f)); f != "" && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// withoutMarks removes mark files from names, since a pattern such as DIR/* also matches those. resume is the value of
// --resume.
func withoutMarks(names []string, resume string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		base := strings.TrimSuffix(strings.TrimSuffix(name, lockSuffix), newSuffix)
		return (strings.HasSuffix(base, markSuffix) || resume != "" && absolute(base) == absolute(resume)) &&
			emptyOrMark(name)
	})
}

// marksBeside returns the files in the directories of the inputs that may be marks of other loads.
func marksBeside(inputs []input) (files []markFile) {
	seen := make(map[string]bool)
	for _, in := range inputs {
		dir := filepath.Dir(in.name)
		if seen[dir] {
			continue
		}
		seen[dir] = true
		entries, _ := os.ReadDir(dir) // ignore errors: a load does not need the right to list the directory
		for _, entry := range entries {
			if strings.HasSuffix(entry.Name(), markSuffix) {
				files = append(files, markFile(filepath.Join(dir, entry.Name())))
			}
		}
	}
	return files
}

// absolute returns a name of a file that does not depend on the current directory.
func absolute(name string) string {
	if full, err := filepath.Abs(name); name != stdin && err == nil {
		return full
	}
	return name
}
