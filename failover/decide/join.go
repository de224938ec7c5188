package decide

import (
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/failover/wal"
)

// Directory describes a data directory in which no server runs.
type Directory struct {
	Database
	Traces
	Empty   bool
	Member  bool // it has followed this stream before
	Invalid bool // a rewind or a clone of it was not completed
	Copied  bool // it is a base backup or was rewound, and has not been started since

	History    wal.History  // the timeline history of its newest WAL
	End        wal.Position // the end of its last intact record; zero if none was found
	LastCommit wal.Position // no commit record ends after this
	Matches    bool         // the WAL just before Common is in both the directory and the stream, and is the same
	// Past is what the WAL of the directory's newest timeline shows about the servers that wrote it. Past is zero if
	// the seal or the stream vouches for all WAL of the directory.
	Past wal.Past
}

// hasForeignWAL detects that PostgreSQL has run without the supervisor, in cases that the file standby.signal (see
// Seal) does not reveal (P12). It relies on two rules that hold under a supervisor of any release. A server commits
// only on the timeline that its own promotion began (P3), and it recycles no WAL that the stream lacks (P7).
func (d Directory) hasForeignWAL(s State) bool {
	return d.Past.Restarted || d.Past.Recycled > Common(s, d)
}

// Step is what has to happen next to a directory.
type Step string

// The steps. Only Follow starts a server that admits clients (P3).
const (
	Found  Step = "found"  // begin the stream with this directory, or with a new one
	Follow Step = "follow" // run it as a standby
	Offer  Step = "offer"  // append the WAL that only this directory has, unless another server is promoted first
	Rewind Step = "rewind" // undo the WAL that only this directory has
	Clone  Step = "clone"  // move the directory aside, and unpack a base backup
)

// ErrAltered means that only an operator can tell whether the directory or the stream is the database (P12).
var ErrAltered = errors.New("PostgreSQL has run on it without walle postgres, so it may have commits that the stream lacks")

// ErrMismatch means that an operator has to choose between the stream and a copy of the database that has never
// followed the stream, such as a restored one (P9).
var ErrMismatch = errors.New("its WAL does not match the stream's: to run both databases, use another stream")

// Common returns the position up to which a directory should have the same WAL as the stream, or zero if there is none.
func Common(s State, d Directory) wal.Position {
	t := d.History.Last().Timeline
	if !slices.Equal(d.History, s.History.Through(t)) {
		return 0
	}
	return min(d.End, s.EndOf(t))
}

// Join returns the next step for a directory, given the major version of the installed programs (P6, P9, P12).
// An error needs an operator.
func Join(s State, d Directory, major int) (Step, error) {
	altered := d.Altered() || d.hasForeignWAL(s)
	switch {
	case !s.Empty() && d.Major > s.Major:
		return "", fmt.Errorf("it has PostgreSQL %d, and the stream has %d: after pg_upgrade, use a new stream", d.Major, s.Major)
	case !s.Empty() && s.Major != major:
		return "", fmt.Errorf("the database needs PostgreSQL %d, but the programs have version %d: set --bin", s.Major, major)
	case s.Empty() && !d.Empty && (d.Invalid || d.Copied || d.End == 0):
		return "", errors.New("it is not a complete database: start it with PostgreSQL, and shut it down cleanly")
	case s.Empty():
		return Found, nil
	case d.Invalid && altered:
		return "", ErrAltered
	case d.Empty || d.Invalid:
		return Clone, nil
	case d.Database != s.Database:
		return "", fmt.Errorf("it belongs to another database: its system identifier is %d, and the stream's is %d",
			d.SystemID, s.SystemID)
	}
	step := reconcile(s, d)
	if d.Member && altered && (d.Copied || step != Follow) {
		return "", ErrAltered
	}
	if !d.Member && step == Offer && len(s.Backups) > 0 { // if there is no backup yet, the directory's adoption was merely interrupted
		return "", ErrAltered
	}
	if d.Member && step == Rewind && len(s.Backups) == 0 && d.History.Last().Timeline == s.Reserved {
		// The server died during the very first promotion. There is no server to rewind from and no backup to
		// clone, but no commit has been acknowledged either (P1).
		return Found, nil
	}
	if !d.Member && (d.Copied || step == Rewind || step == Clone) {
		return "", ErrMismatch
	}
	return step, nil
}

func reconcile(s State, d Directory) Step {
	t := d.History.Last().Timeline
	switch {
	case d.Copied:
		return Follow
	case d.End == 0:
		return Clone
	case s.EndOf(t) == 0 && t <= s.Reserved: // it died while it was being promoted
		return Rewind
	case !d.Matches: // pg_rewind compares only the histories, and would miss this
		return Clone
	case d.End <= s.EndOf(t):
		return Follow
	case t == s.Timeline():
		return Offer
	}
	return Rewind
}

// Readable fails unless a directory may answer reads while the stream cannot be reached (P3). The parameter known is
// the last state that the directory's supervisor has seen. The parameter led is the last timeline to which the
// directory's server was promoted. If unconfirmed is set, the server may show commits that a failover can still undo.
func Readable(known State, d Directory, led wal.Timeline, unconfirmed bool) error {
	common := Common(known, d)
	ownWAL := d.WasPrimary || d.History.Last().Timeline == led
	switch {
	case common == 0 || d.Altered() || d.Past.Restarted:
		return errors.New("the directory has to be compared with the stream first")
	case ownWAL && d.LastCommit > common && !unconfirmed:
		return errors.New("it would show commits that WALLE has not confirmed, unless you pass --show-unconfirmed")
	}
	return nil
}

// StaleSlots reports whether a server's logical slots could skip changes. The parameter led is the last timeline on
// which the server was the primary. A later primary does not know those slots, so it vacuums catalog rows that they
// need. From version 16 on, PostgreSQL detects this itself.
func StaleSlots(s State, led wal.Timeline) bool { return s.Major < 16 && s.Timeline() > led }
