package failure

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// sameCode means that a kind of error keeps the SQLSTATE that the table conditions gives it.
const sameCode = ""

// consumerConditions has rows that replace those of the table conditions if the error is about a consumer.
var consumerConditions = map[engine.Kind]condition{
	engine.KindNoStream: {pgerrcode.UndefinedObject, says("consumer %s does not exist", described.name), nil, nil},
	engine.KindExists:   {pgerrcode.DuplicateObject, says("consumer %s already exists", described.name), nil, nil},
	engine.KindNotClaimed: {sameCode, says("consumer %s is not claimed by this session", described.name),
		nil, says("Use CLAIM CONSUMER %s first.", described.quotedName)},
	engine.KindFenced: {sameCode, says("the reader of consumer %s was fenced", described.name), described.readerDetail,
		says("Nothing was acknowledged. Use CLAIM CONSUMER %s, and go on at its next_entry_id.", described.quotedName)},
	engine.KindHeld: {sameCode, says("consumer %s is held by another reader", described.name),
		described.readerDetail,
		says("Wait for the lease to end, or use CLAIM CONSUMER %s FORCE to fence the reader.", described.quotedName)},
	engine.KindNoQuorum: {sameCode, described.consumerNoQuorum, nil, described.consumerNoQuorumHint},
	engine.KindUnknown: {sameCode, says("the outcome of the statement about consumer %s is unknown", described.name),
		described.ending, says("An ACK can safely be repeated. walle.consumers shows the position.")},
	engine.KindTrimmed: {sameCode, says("consumer %s is lost: entries that it has not acknowledged have been trimmed", described.name),
		says("It needs entry %s, and the lowest entry kept is %s.", described.entry, described.firstID),
		says("To go on without them, use ALTER CONSUMER %s RESTART.", described.quotedName)},
	engine.KindDiskFull: {sameCode, says("the disks of a majority of the replicas of consumer %s are full", described.name),
		described.disks, says("Nothing was acknowledged. TRIM STREAM and DROP STREAM give back space, and delete archived entries too. " +
			keepDatabaseLogs)},
	engine.KindMoving: {sameCode, says("the members of consumer %s are changing already", described.name),
		nil, says("Wait until walle.changes does not list it, or use ALTER CONSUMER %s CANCEL.", described.quotedName)},
	engine.KindNotMoving: {sameCode, says("the members of consumer %s are not changing", described.name), nil, nil},
	engine.KindStale: {sameCode, says("the attempt to claim consumer %s is stale", described.name),
		described.attemptDetail, says("Give each CLAIM a greater attempt, and each run of a program its own token.")},
}

// withConsumerFacts adds facts by which programs can distinguish the errors about a consumer's position, which all
// have the code 22023.
func withConsumerFacts(out *pgerror.Error, e *engine.Error) *pgerror.Error {
	switch {
	case e.Consumer && e.Kind == engine.KindTrimmed:
		return out.WithFact("state", "lost").WithFact("next_entry_id", uint64(e.Entry)).WithFact("first_entry_id", uint64(e.First))
	case errors.Is(e.Err, consumer.ErrOrphaned):
		return out.WithFact("state", "lost")
	case errors.Is(e.Err, consumer.ErrUnconfirmed):
		return out.WithFact("state", "unconfirmed").WithFact("next_entry_id", uint64(e.Entry))
	case errors.Is(e.Err, consumer.ErrOutOfRange):
		return out.WithFact("state", "active").WithFact("next_entry_id", uint64(e.Entry))
	}
	return out
}

// readerDetail names the reader that has the consumer now, or says why there is none.
func (e described) readerDetail() string {
	if e.Term == 0 && e.Node == 0 {
		return e.Detail
	}
	return strings.Replace(strings.Replace(e.fencedDetail(), " writer ", " reader ", 1), "The stream is", "It is", 1)
}

func (e described) consumerNoQuorum() string {
	if e.Stream == replication.SystemStream {
		return e.noQuorum()
	}
	if e.Op == "read" && e.Entry != 0 {
		return fmt.Sprintf("no node that answers has the position of consumer %s", e.stream)
	}
	return fmt.Sprintf("no majority of the replicas of consumer %s answers", e.stream)
}

func (e described) consumerNoQuorumHint() string {
	if e.Stream == replication.SystemStream {
		return e.noQuorumHint()
	}
	return fmt.Sprintf("The consumer is unchanged. Try again. "+
		"If a majority is lost for good, use ALTER CONSUMER %s RECOVER FROM the nodes that are left.", quote.Name(e.Name))
}

func ErrNoConsumer(name string) error {
	return state.Ref{Name: name, Consumer: true}.Named(&engine.Error{Op: "read", Kind: engine.KindNoStream})
}
