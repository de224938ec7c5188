package campaign

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/tools/rig"
)

// damage flips bits in the files that hold one node's entries, while the node runs or is off. Then it reads one stream
// on that node, so that the node finds some of the damage but not all. The fault ends only when the operator has
// repaired the node, because otherwise the next fault might damage the last intact copies on another disk.
func damage(s *Scene) (Strike, error) {
	n := s.someNode()
	n.Damaged.Store(true)
	refusals, how, up := n.Refusals.Load(), "runs", func() {}
	if s.Rand.IntN(3) == 0 {
		how, up = "is off", n.Kill()
	}
	var files []string
	err := n.Disk.Edit(func(data string) (err error) {
		files, err = flipBits(data, s.Rand)
		return err
	})
	up()
	_ = s.Operator.on(n, verified(Pick(s, s.streams).Name)) // the node may be down, or may not be a member of the stream
	return Strike{
		What: fmt.Sprintf("bits flip on %s while it %s, in %v", n.Name, how, files), Hits: Servers(n),
		Heal: func() error { return s.repair(n, refusals) },
	}, err
}

// errBeyondRepair stands for damage that a node does not repair by itself.
var errBeyondRepair = errors.New("the node has lost the state of a replica")

// repair follows docs/operations/damage.md. It waits until the node has repaired its entries, or replaces the node if
// it has lost more than entries. The parameter refusals is the value of n.Refusals before the damage.
func (s *Scene) repair(n *rig.Node, refusals int64) error {
	var lost error
	err := s.Operator.Insist("verify "+n.Name, func() error {
		if n.Refusals.Load() > refusals {
			lost = errors.New("it has ended because of the damage")
			return nil
		}
		err := s.Operator.on(n, intact(n))
		if errors.Is(err, errBeyondRepair) {
			lost, err = err, nil
		}
		return err
	})
	if err != nil {
		return err
	}
	defer n.Damaged.Store(false)
	if lost != nil {
		s.Say("%s is replaced: %v", n.Name, lost)
		n.Outcast.Store(true)
		return s.replace(n, n.Kill())
	}
	if err := s.Operator.Anywhere("the copies are complete", copiesComplete(lagUnderLoad)); err != nil {
		return err
	}
	return n.Disk.Edit(removeDamaged)
}

// intact returns a step that makes a node read all its replicas from disk. The step fails if a replica is incomplete.
func intact(n *rig.Node) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		lost, err := rig.Texts(ctx, conn, "SELECT stream || ': ' || damage FROM walle.replicas WHERE node = $1 AND damage IS NOT NULL", n.Name)
		if err != nil {
			return err
		}
		rest, failed := rig.Texts(ctx, conn, "SELECT format('%s, entry %s: %s %s', stream, entry_id, status, detail) FROM walle.verify_node")
		for _, fault := range rest {
			if strings.Contains(fault, ", entry 0: ") {
				lost = append(lost, fault)
			}
			failed = errors.New(fault)
		}
		if len(lost) > 0 {
			return fmt.Errorf("%w: %s", errBeyondRepair, lost[0])
		}
		streams, err := rig.Texts(ctx, conn, "SELECT stream FROM walle.replicas WHERE node = $1 AND state = 'member'", n.Name)
		faults := []error{failed}
		for _, name := range streams {
			faults = append(faults, verified(name)(ctx, conn))
		}
		for _, fault := range faults {
			switch code := rig.Code(fault); {
			case fault == nil, code == "42P01": // the workload Names drops its streams
			case code == "XX001", n.Disk.WasFull(): // no bug: the disk is damaged, or a write has failed and the node is ending
				return errors.New(fault.Error())
			default:
				return fault
			}
		}
		return err
	}
}

// verified is a step that fails unless the node has an intact copy of a stream.
func verified(stream string) rig.Step {
	return rig.NoRows(fmt.Sprintf("SELECT format('%[1]s, entries %%s to %%s: %%s %%s', first_entry_id, entry_id, status, detail) "+
		"FROM walle.verify('%[1]s') WHERE status <> 'ok'", stream))
}

// flipBits changes one bit each in up to two tables of entries and two blob files, and returns their names.
func flipBits(data string, r *rand.Rand) (names []string, err error) {
	for _, kind := range []string{"*.sst", "*.blob"} {
		paths, _ := filepath.Glob(filepath.Join(data, "db", kind)) // the pattern is valid
		paths = slices.DeleteFunc(paths, func(path string) bool { return kind == "*.sst" && !holdsEntries(path) })
		r.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
		for _, path := range paths[:min(len(paths), 1+r.IntN(2))] {
			at, err := flipBit(path, r)
			if err == nil {
				names = append(names, fmt.Sprintf("%s at %d", filepath.Base(path), at))
			} else if !errors.Is(err, os.ErrNotExist) { // a missing file is no error, because the node may have deleted it meanwhile
				return names, err
			}
		}
	}
	return names, nil
}

// holdsEntries reports whether a Pebble table is complete and contains entries. Damage to the other tables can be
// repaired only by replacing the node.
func holdsEntries(path string) bool {
	content, err := os.ReadFile(path)
	return err == nil && store.IsTableOfEntries(content)
}

// flipBit changes any bit of a file durably, and returns the offset of its byte.
func flipBit(path string, r *rand.Rand) (int64, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if info.Size() == 0 {
		return 0, os.ErrNotExist // the file is still being created
	}
	b, at := make([]byte, 1), r.Int64N(info.Size())
	if _, err := f.ReadAt(b, at); err != nil {
		return 0, err
	}
	b[0] ^= 1 << r.IntN(8)
	_, err = f.WriteAt(b, at)
	return at, errors.Join(err, f.Sync())
}

// removeDamaged deletes the damaged files that the node has set aside for inspection.
func removeDamaged(data string) error {
	paths, err := filepath.Glob(filepath.Join(data, "damaged", "*"))
	for _, path := range paths {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}
