package instance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/wal"
	"github.com/walle-log/walle/internal/atomicfile"
)

// Config describes an instance.
type Config struct {
	Programs      Programs
	Data          string
	Port          int
	Settings      []string // name=value
	Superuser     string
	Password      func() string // returns the current password, or "" if there is none
	RewindOptions string        // libpq's keywords, for connections to other servers
	Guard         []string      // a command that calls Guard with the process id that is appended to it
	Output        io.Writer     // gets the server's log
}

// Instance is a data directory, together with a private directory beside it. The private directory holds the files
// that no backup or rewind may copy or delete:
//
//	DATA.walle/member.json   the Membership
//	DATA.walle/new           a data directory that is not complete yet
//	DATA.walle/config        this machine's configuration files, during a rewind or a clone
//	DATA.walle/backup        the Spool
//	DATA.walle/.s.PGSQL.*    the sockets of the server and of its feed
type Instance struct {
	Config
	private  string
	lock     *os.File
	isolated bool // see Isolate
}

const (
	feedPort      = 1 // only used in the name of a Unix socket
	maxSocketPath = 103
)

// Open locks an instance. The data directory need not exist.
func Open(cfg Config) (_ *Instance, err error) {
	if cfg.Data, err = filepath.Abs(cfg.Data); err != nil {
		return nil, err
	}
	if target, err := filepath.EvalSymlinks(cfg.Data); err == nil {
		cfg.Data = target
	}
	in := &Instance{Config: cfg, private: cfg.Data + ".walle"}
	if socket := in.socket(in.Port); len(socket) > maxSocketPath {
		return nil, fmt.Errorf("the path %s is too long for a socket: choose a shorter one for --data", socket)
	}
	var data, parent syscall.Stat_t
	if syscall.Stat(in.Data, &data) == nil && syscall.Stat(filepath.Dir(in.Data), &parent) == nil && data.Dev != parent.Dev {
		return nil, fmt.Errorf("%s is a mount point, so it could not be moved aside: use a directory inside it", in.Data)
	}
	if err := os.MkdirAll(in.private, 0o700); err != nil {
		return nil, fmt.Errorf("the parent of the data directory must be writable: %w", err)
	}
	if err := errors.Join(os.Chmod(in.private, 0o700), atomicfile.SyncDir(filepath.Dir(in.private))); err != nil {
		return nil, err
	}
	if in.lock, err = os.Open(in.private); err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(in.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = in.lock.Close()
		return nil, fmt.Errorf("another walle postgres is using %s: %w", in.Data, err)
	}
	return in, nil
}

// Close unlocks the instance, and removes the private directory if that is empty.
func (in *Instance) Close() {
	_ = os.Remove(in.private)
	_ = in.lock.Close()
}

func (in *Instance) path(name string) string { return filepath.Join(in.Data, name) }

func (in *Instance) socket(port int) string {
	return filepath.Join(in.private, fmt.Sprint(".s.PGSQL.", port))
}

// ListenFeed opens the socket of the feed, through which the supervisor sends the stream's WAL to the server.
func (in *Instance) ListenFeed() (net.Listener, error) {
	if err := remove(in.socket(feedPort)); err != nil {
		return nil, err
	}
	return net.Listen("unix", in.socket(feedPort))
}

// Empty reports whether the data directory is missing or empty.
func (in *Instance) Empty() bool {
	files, err := os.ReadDir(in.Data)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(files) == 0
}

// Membership ties a data directory to a stream. It is zero for a directory that has followed none.
type Membership struct {
	Seen    client.Position // an entry that the stream had
	Invalid bool            // the directory has to be replaced

	// ReplacedAt identifies the base backup that was the newest when the supervisor last gave up a directory because
	// its server rejected the stream's WAL. Cloning that backup again would only fill the disk.
	ReplacedAt int64 `json:",omitempty"`

	Seal     decide.Seal  `json:",omitempty"`
	SealedAt int64        `json:",omitempty"` // the result of SignalChanged when the directory was sealed
	Led      wal.Timeline `json:",omitempty"` // the last timeline to which this server was promoted

	// The stream's WAL as it was last seen. It decides whether the server may answer reads while WALLE is
	// unreachable.
	History wal.History  `json:",omitempty"`
	End     wal.Position `json:",omitempty"`
}

// MembershipFile is where the Membership is kept.
func (in *Instance) MembershipFile() string { return filepath.Join(in.private, "member.json") }

// Membership returns what SetMembership has stored, unless the data directory has been removed since.
func (in *Instance) Membership() (m Membership, err error) {
	if in.Empty() {
		return m, remove(in.MembershipFile())
	}
	data, err := os.ReadFile(in.MembershipFile())
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err == nil && json.Unmarshal(data, &m) != nil {
		err = fmt.Errorf("%s is damaged", in.MembershipFile())
	}
	return m, err
}

// SetMembership stores m durably.
func (in *Instance) SetMembership(m Membership) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	err = atomicfile.Write(in.MembershipFile(), data, 0o600)
	// Leave out the random name of the temporary file, or each failure would be logged as a new warning.
	if cause, ok := errors.AsType[syscall.Errno](err); ok {
		return fmt.Errorf("write %s: %w", in.MembershipFile(), cause)
	}
	return err
}

// Refusal is an error that trying again cannot cure.
type Refusal struct{ error }

// Unwrap returns the reason.
func (r Refusal) Unwrap() error { return r.error }

// Refuse returns a Refusal that says why the data directory cannot be used. If the given error comes from a program
// that was killed, it says nothing about the directory, and Refuse returns it unchanged.
func (in *Instance) Refuse(why error) error {
	if exit, ok := errors.AsType[*exec.ExitError](why); ok && !exit.Exited() {
		return why
	}
	return Refusal{fmt.Errorf("cannot use %s: %w", in.Data, why)}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
