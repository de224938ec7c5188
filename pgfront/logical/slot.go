package logical

import (
	"fmt"
	"regexp"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Slot is the state of a replication slot: which stream it reads, and how far its subscriber has confirmed.
type Slot struct {
	Name      string
	History   History // zero until its first use binds the slot to a stream
	Confirmed replication.EntryID
	// Unused says that the slot has sent nothing since it was created or restarted. If a subscriber is ahead of such a
	// slot, it got its position elsewhere: from another stream, or from before a restore or a recovery.
	Unused bool
	// New says that the slot is unused, and was never restarted.
	New bool
	// Resends means that a subscriber that asks for a position before the slot's gets those entries again. That is
	// right only for PostgreSQL, which stores its position together with its rows. Other clients may ask for the same
	// position at every start. Resending is also wrong after a statement has advanced the slot to skip entries.
	Resends bool
}

// History identifies the sequence of entries that ids refer to. Ids are reused by a new stream of the same name, and
// after a recovery.
type History struct {
	Stream    replication.StreamID
	Recovered replication.ConfigNumber
}

// Stream is a publication.
type Stream struct {
	Name          string
	History       History
	First, Commit replication.EntryID // the range of entries that the stream keeps
}

// Resume returns the entry after which to continue for a subscriber that asks for a position (R4).
func (s Slot) Resume(stream Stream, asked LSN) (after replication.EntryID, err error) {
	if err := s.Fits(stream); err != nil {
		return 0, err
	}
	switch unbound := s.History == (History{}); {
	case asked.isSum() && unbound:
		return 0, errSum(asked)
	case asked.isSum():
		after = s.Confirmed
	case s.Resends && asked > Origin && asked.Entry() < s.Confirmed && asked.Entry()+1 >= stream.First:
		after = asked.Entry()
	case unbound && asked.Entry() == 0:
		after = stream.First - 1
	default:
		after = max(asked.Entry(), s.Confirmed)
	}
	if after+1 < stream.First {
		return 0, ErrTrimmed(s.Name, stream.First)
	}
	if after > stream.Commit {
		return 0, pgerror.Newf(pgerrcode.InvalidParameterValue,
			"position %v is ahead of stream \"%s\"", EndOf(after), stream.Name).
			WithDetail("It means entry %d, and the last entry is %d, which ends at %v.",
				uint64(after), uint64(stream.Commit), EndOf(stream.Commit)).
			WithHint("The position may be from another stream, or from before a restore. " + hintAgain)
	}
	if s.Unused && asked.Entry() > s.Confirmed && !asked.IsVague() {
		return 0, s.errNotSent(stream, asked.Entry())
	}
	return after, nil
}

func errSum(asked LSN) error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "position %v does not say which entry comes next", asked).
		WithDetail("It is not that of a commit or its end. " +
			"It may come from pg_current_wal_lsn(), or be a row's position plus its length.").
		WithHint("Start from the position of a commit message as it was sent, or from 0/0 for all entries.")
}

func (s Slot) errNotSent(stream Stream, after replication.EntryID) error {
	remedy := fmt.Sprintf("run ALTER CONSUMER %s RESTART", quote.Name(s.Name))
	if s.History == (History{}) {
		remedy = fmt.Sprintf("drop the slot, and run CREATE CONSUMER %s ON %s", quote.Name(s.Name), quote.Name(stream.Name))
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
		"position %v was not sent by replication slot \"%s\"", EndOf(after), s.Name).
		WithDetail("The slot has sent nothing since it was created, restored or restarted, "+
			"so the subscriber's entries up to %d may be others than those of stream \"%s\".", uint64(after), stream.Name).
		WithHint("%s Or, if they are the same, %s FROM %d.", hintAgain, remedy, uint64(after+1))
}

// Fits returns an error if the slot's position does not refer to the entries of the given stream.
func (s Slot) Fits(stream Stream) error {
	switch {
	case s.History == History{}:
		return nil
	case s.History.Stream != stream.History.Stream:
		return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
			"replication slot \"%s\" belongs to another stream than \"%s\"", s.Name, stream.Name).
			WithDetail("A slot stays with the stream that it has read first, whatever name that has now.").
			WithHint("For this one, create another subscription. To go on with the stream that walle.consumers shows, " +
				"run ALTER SUBSCRIPTION … SET PUBLICATION with copy_data = false, " +
				"or its table gets all entries again.")
	case s.History.Recovered != stream.History.Recovered:
		return errLost(s.Name).WithDetail("Stream \"%s\" was recovered after the loss of a majority. "+
			"Entries that were sent may be gone, and their ids may be in use again.", stream.Name)
	}
	return nil
}

const hintAgain = "Drop the subscription, empty its table, and create the subscription again."

func errLost(slot string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
		"can no longer get changes from replication slot \"%s\"", slot).WithHint(hintAgain)
}

// ErrDropped is the error of a slot whose stream was dropped.
func ErrDropped(slot string) error {
	return errLost(slot).WithDetail("Its stream was dropped. A new stream of the same name has other entries.")
}

// ErrTrimmed is the error of a slot whose next entry lies before the stream's first entry.
func ErrTrimmed(slot string, first replication.EntryID) error {
	return errLost(slot).
		WithDetail("Entries that it has not confirmed were trimmed. The first entry kept is %d.", uint64(first)).
		WithHint("To go on without them, run ALTER CONSUMER %s RESTART.", quote.Name(slot)).
		WithFact("first_entry_id", uint64(first))
}

var (
	slotName     = regexp.MustCompile(`^[a-z0-9_]{1,63}$`)
	syncSlotName = regexp.MustCompile(`^pg_\d+_sync_\d+_\d+$`)
)

// CheckSlotName returns an error unless PostgreSQL would give a slot this name.
func CheckSlotName(name string) error {
	if slotName.MatchString(name) {
		return nil
	}
	return pgerror.Newf(pgerrcode.InvalidName, "invalid replication slot name \"%s\"", name).
		WithHint("A slot's name has 1 to 63 lower case letters, digits and underscores.")
}

// IsSyncSlot reports whether a name has the form that a subscriber uses for the slot through which it fills a new
// table.
func IsSyncSlot(name string) bool { return syncSlotName.MatchString(name) }
