package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// A key of a shared stream starts again at version 1 once all its entries are trimmed. A trim has no timestamp, so a
// job may include entries from both before and after it. But the new version 1 proves that the key's earlier entries
// were gone by then.
//
// A further key is a unique key in addition to the stream's main key. Each of its values counts as a version 1, unless
// the key is marked not valid and so may have duplicates.

var errEnough = errors.New("the other entries are not needed")

// trimRepeatedVersions moves Base past the entries whose versions were issued again.
func (j *job) trimRepeatedVersions(ctx context.Context) error {
	if _, versioned := j.Schema.VersionIndex(); (!versioned && !j.Schema.HasFurtherKeys()) || j.Trimmed <= j.Base.ID {
		return nil
	}
	begun, err := j.firstVersions(ctx)
	if err != nil || len(begun) == 0 {
		return err
	}
	base := j.Base
	err = j.folder.read(ctx, j.Base, j.Last, func(e *replication.Entry) error {
		if e.ID > j.Trimmed {
			return errEnough
		}
		if slices.ContainsFunc(j.Schema.KeyValues(e.Data), func(key state.KeyValue) bool { return begun[key] > e.ID }) {
			base = positionOf(e)
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if base.ID > j.Base.ID {
		j.warning = strings.TrimPrefix(fmt.Sprintf("%s. Entries %d to %d are left out: they had been trimmed, and a key "+
			"has begun again at version 1. An earlier --until restores them", j.warning, j.Base.ID+1, base.ID), ". ")
		j.Base = base
	}
	return nil
}

// firstVersions returns, for each key that may have started again, the last entry with version 1.
func (j *job) firstVersions(ctx context.Context) (map[state.KeyValue]replication.EntryID, error) {
	versionField, _ := j.Schema.VersionIndex()
	from := j.Base
	if j.orderly.ID > from.ID {
		from = j.orderly
	}
	begun := make(map[state.KeyValue]replication.EntryID)
	return begun, j.folder.read(ctx, from, j.Last, func(e *replication.Entry) error {
		version, _ := row.Field(e.Data, versionField)
		for _, key := range j.Schema.KeyValues(e.Data) {
			isFirst := len(version) == 8 && binary.BigEndian.Uint64(version) == 1
			if key.Further != 0 {
				isFirst = !j.Schema.FurtherKey(key.Further).NotValid
			}
			if isFirst {
				begun[key] = e.ID
			}
		}
		return nil
	})
}
