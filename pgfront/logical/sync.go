package logical

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Sync is the start of the second slot through which PostgreSQL fills a new table.
//
// Until PostgreSQL has started a worker to fill the table, it discards and confirms the entries that the subscription's
// own slot sends, so retention may remove those entries. The publisher cannot keep them until the second slot is
// created. With copy_data = false there never is a second slot, and a publisher is not told of that option.
//
// Nor is a publisher told to which subscription the table belongs. But that subscription's apply worker stands still
// until the table has caught up. So that worker can be recognized: it streams as the same user, and does not answer
// keepalives in the meantime.
type Sync struct {
	Table string
	First replication.EntryID // the first entry that the table would get
	// Slots lists the stream's slots that a subscription may be using, each with the entry at which the slot began.
	Slots map[string]replication.EntryID
	// Replies lists the slots through which the same user is streaming, each with the time of its last feedback.
	Replies func(context.Context) map[string]time.Time
}

const (
	// syncReplies is the number of replies that prove that an apply worker is running. One is not enough, because the
	// worker may have sent it before it stopped.
	syncReplies = 2
	syncTimeout = (syncReplies + 2) * keepaliveInterval
	syncPause   = keepaliveInterval / 2
)

// Check returns an error if the table may lack entries that its subscription has discarded (R4). If a slot began before
// First, Check takes up to syncTimeout.
func (s Sync) Check(ctx context.Context) error {
	var older []string
	for slot, began := range s.Slots {
		if began < s.First {
			older = append(older, slot)
		}
	}
	slices.Sort(older)
	if len(older) == 0 {
		return nil
	}
	last, replies := s.Replies(ctx), make(map[string]int)
	silent := func(slot string) bool { return replies[slot] < syncReplies }
	for range syncTimeout / syncPause {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(syncPause):
		}
		for slot, at := range s.Replies(ctx) {
			if before, streamed := last[slot]; streamed && !at.Equal(before) {
				last[slot] = at
				replies[slot]++
			}
		}
		if !slices.ContainsFunc(older, silent) {
			return nil
		}
	}
	waits := func(slot string) bool { _, streamed := last[slot]; return streamed && silent(slot) }
	if i := slices.IndexFunc(older, waits); i >= 0 {
		return s.errTrimmed(older[i])
	}
	for slot := range s.Slots {
		if waits(slot) {
			return nil
		}
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
		"cannot synchronize table \"%s\" while its subscription is not streaming", s.Table).
		WithHint("PostgreSQL tries again. Its log says why the subscription has stopped.")
}

func (s Sync) errTrimmed(slot string) error {
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
		"entries were trimmed before table \"%s\" was synchronized", s.Table).
		WithDetail("The subscription of replication slot \"%s\" began with entry %d, and the table would begin with %d.",
			slot, uint64(s.Slots[slot]), uint64(s.First)).
		WithHint("To go on without them, drop the subscription and create it again. With copy_data = false it gets " +
			"all entries that are kept. " +
			"If that slot is another subscription's, this error ends when its subscriber answers.")
}
