package instance

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/walle-log/walle/internal/atomicfile"
)

// LogicalSlots returns the names of the logical replication slots. A slot's file begins like this, and a physical slot
// has no database:
//
//	magic 4 | checksum 4 | version 4 | length 4 | name 64 | database 4
func (in *Instance) LogicalSlots() (names []string, err error) {
	const database = 80
	slots, err := os.ReadDir(in.path("pg_replslot"))
	for _, slot := range slots {
		state, err := os.ReadFile(filepath.Join(in.path("pg_replslot"), slot.Name(), "state"))
		if err != nil && slot.IsDir() && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if filepath.Ext(slot.Name()) == "" && len(state) >= database+4 && binary.NativeEndian.Uint32(state[database:]) != 0 {
			names = append(names, slot.Name())
		}
	}
	return names, err
}

// DropSlot drops a slot while no server runs. Like PostgreSQL, it renames the slot's directory, which the next start deletes.
func (in *Instance) DropSlot(name string) error {
	dir := filepath.Join(in.path("pg_replslot"), name)
	return errors.Join(os.RemoveAll(dir+".tmp"), os.Rename(dir, dir+".tmp"), atomicfile.SyncDir(filepath.Dir(dir)))
}
