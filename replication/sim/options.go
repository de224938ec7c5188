package sim

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/walle-log/walle/replication"
)

// Options say what to run. The zero value with a Seed is a run of the usual size, with
// everything chosen by the seed.
type Options struct {
	Seed    uint64
	Nodes   int       // members: 1, 3 or 5; 0 lets the seed choose
	Steps   int       // machine steps of the fault phase; 0 means DefaultSteps
	Without Fault     // kinds of faults to switch off
	Trace   io.Writer // gets every event as it happens; nil for none
	Last    int       // how many of the last events Result.Trace keeps; 0 for none
	Crash   CrashPoint
	Forget  bool // aim at forgotten terms, whatever the seed chooses
	Slow    bool // give links a bandwidth and disks a rate, whatever the seed chooses
	Leaders bool // all nodes are slow, and leaders must stay, come and go: see elections.go

	// Storage makes the storage on which a member keeps its replica; its random choices must
	// come from the seed. If it is nil, only the model is used.
	Storage func(node replication.NodeID, seed uint64) (Storage, error)
}

// DefaultSteps is the length of a usual run's fault phase.
const DefaultSteps = 3000

// Result is the outcome of a run.
type Result struct {
	Seed      uint64
	Nodes     int
	Steps     int           // machine steps, of both phases
	Writes    int           // of the fault phase
	Crash     CrashPoint    // as in Options
	Simulated time.Duration // true time that passed in the world
	Healed    time.Duration // the part of it after the end of the faults
	Failure   *Failure      // nil if no checker found anything
	Trace     []string
	Coverage  Coverage
}

// Failure is the first broken invariant of a run.
type Failure struct {
	Checker Checker
	Message string
	Step    int
}

func (f *Failure) Error() string {
	return fmt.Sprintf("step %d: %s: %s", f.Step, f.Checker, f.Message)
}

// Fault is a set of fault kinds.
type Fault uint32

const (
	FaultLoss Fault = 1 << iota
	FaultDouble
	FaultReorder
	FaultDelay     // long delays of single messages
	FaultPartition // both ways
	FaultOneWay
	FaultCrash
	FaultCrashMany
	FaultTornStep // a crash between a step's writes and its sends
	FaultPause
	FaultSlowDisk
	FaultSyncFail
	FaultDamage
	FaultSkew
	FaultWild // clocks outside the assumption; leases are not checked
	FaultWall
	FaultAim // faults at the moment of a certain message
	FaultCompete
	FaultDrop // sessions that disappear without a release
	FaultTrim
	FaultPartial  // partitions between single pairs of nodes
	FaultFill     // disks that become nearly full
	FaultOverflow // disks that are full: a write fails, and the node stops
	FaultRot      // changed bits, in entries of which another intact copy exists
	FaultGarble   // changed bits in entries on their way
	FaultMove     // the members change
	faultEnd
)

// NoFaults switches off all kinds of faults.
const NoFaults = faultEnd - 1

var faultNames = [...]string{
	"loss", "double", "reorder", "delay", "partition", "oneway", "crash", "crashmany", "tornstep", "pause",
	"slowdisk", "syncfail", "damage", "skew", "wild", "wall", "aim", "compete", "drop", "trim",
	"partial", "fill", "overflow", "rot", "garble", "move",
}

func (f Fault) String() string {
	var names []string
	for i, name := range faultNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// ParseFaults reads a list of names as String prints it.
func ParseFaults(s string) (Fault, error) {
	var set Fault
	for name := range strings.SplitSeq(s, ",") {
		if name == "" {
			continue
		}
		found := false
		for i, known := range faultNames {
			if name == known {
				set |= 1 << i
				found = true
			}
		}
		if !found {
			return 0, fmt.Errorf("unknown kind of fault %q; known are %s", name, NoFaults)
		}
	}
	return set, nil
}

// Checker names the invariant that a run has broken.
type Checker string

const (
	CheckAssertion Checker = "assertion"             // a machine found its own state broken
	CheckLost      Checker = "committed is lost"     // or moved, or changed
	CheckMajority  Checker = "commit is a majority"  // committed without a durable majority
	CheckDense     Checker = "ids are dense"         // or the chain breaks
	CheckMatching  Checker = "logs match"            // two different logs with the same term and entry id
	CheckGroup     Checker = "groups are whole"      //
	CheckOrigin    Checker = "entries are original"  // an entry was never proposed, or its bytes have changed
	CheckTerms     Checker = "terms rise"            // of a replica's promises, and of a log's entries
	CheckPromise   Checker = "promises are kept"     // one claim for each term, durable before it is answered
	CheckWriter    Checker = "one writer a term"     //
	CheckNot       Checker = "not applied stays out" //
	CheckReply     Checker = "one reply"             // for each proposal, within its deadline
	CheckTruncate  Checker = "commit is not cut"     // truncated below the commit
	CheckTrim      Checker = "trim is asked for"     // only committed entries are dropped, and only if a trim asked for it
	CheckDurable   Checker = "acks are durable"      // an answer came before the sync
	CheckAnswer    Checker = "answers are true"      // three-valued answers, positions, reads of committed entries
	CheckBackfill  Checker = "back-fill is original" //
	CheckLease     Checker = "leases exclude"        // a lease is still trusted when a later writer serves
	CheckRead      Checker = "reads see acks"        // a linearizable read misses an acknowledged entry
	CheckReigns    Checker = "reigns are listed"     // and the list is true
	CheckOrder     Checker = "time does not fall"    // AppendedAt along the stream
	CheckSpace     Checker = "full disks are spared" // nearly full disks take only what is on its way
	CheckMemory    Checker = "memory is bounded"     //
	CheckMutation  Checker = "messages are values"   // a message changed after it was sent
	CheckTraffic   Checker = "bytes are needed"      // entries cross a link many times
	CheckSpin      Checker = "machines rest"         // a machine asks for endless steps at one time
	CheckProgress  Checker = "progress"              // after healing: claim, append, commit
	CheckLeaders   Checker = "leaders"               // see package tenure
	CheckConverge  Checker = "replicas converge"     // after healing: equal logs, no gaps
)
