package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
)

// checkUnchanged returns an error if replacing the original stream, now called name, would undo a change or an
// acknowledgement that the backup lacks. With --until there is no check, because the user has asked to go back in
// time.
func (r *restore) checkUnchanged(ctx context.Context, j *job, name string) error {
	if r.cut {
		return nil
	}
	dump, err := r.cluster.dump(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(dump.Streams, func(s state.StreamDump) bool { return s.Name == name && sameDefinition(s, j.StreamDump) }) {
		return fmt.Errorf("the columns, options or grants of stream %q have changed since the backup. Make a new backup", name)
	}
	all, err := r.cluster.consumers(ctx)
	if err != nil {
		return err
	}
	present, saved := consumersByKey(all[j.ID]), consumersByKey(j.Consumers)
	for _, o := range slices.Concat(all[j.ID], j.Consumers) {
		if !sameConsumer(present[o.key()], saved[o.key()]) {
			return fmt.Errorf("consumer %q has moved or changed since the backup. Stop its readers, and make a new backup", o.Name)
		}
	}
	return nil
}

// sameDefinition compares two streams, ignoring their names and the fields that the cluster changes by itself.
func sameDefinition(a, b state.StreamDump) bool {
	a.Name, a.Archived, a.FormerColumns = b.Name, b.Archived, b.FormerColumns
	a.CounterSure, a.CounterSpent = b.CounterSure, b.CounterSpent // only a record has these
	return sameJSON(a, b)
}

// sameConsumer compares two consumers. It ignores the former names of the stream, which a rename changes, and the
// queue, in which deliveries time out. AckedAt still shows whether workers have finished any jobs.
func sameConsumer(a, b consumer) bool {
	a.FormerNames, a.Queue = b.FormerNames, b.Queue
	return sameJSON(a, b)
}

// sameJSON reports whether a backup would store two values alike.
func sameJSON(a, b any) bool {
	first, errFirst := json.Marshal(a)
	second, errSecond := json.Marshal(b)
	return errFirst == nil && errSecond == nil && bytes.Equal(first, second)
}
