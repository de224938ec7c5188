package instance

import (
	"bytes"
	"context"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/wal"
	"github.com/walle-log/walle/internal/atomicfile"
)

const (
	standbySignal = "standby.signal"
	sealText      = "walle postgres runs this directory. Deleting this file returns it to plain PostgreSQL.\n" // see decide.Seal
	optionsFile   = "postmaster.opts"                                                                          // the command line of the last server
)

// KeepStandby makes the directory start as a standby, even if someone starts it by hand.
func (in *Instance) KeepStandby() error {
	if in.hasOwnSignal() {
		return nil
	}
	return atomicfile.Write(in.path(standbySignal), []byte(sealText), 0o600)
}

func (in *Instance) hasOwnSignal() bool {
	text, _ := os.ReadFile(in.path(standbySignal))
	return string(text) == sealText
}

// SignalChanged returns when the inode of standby.signal was last changed, in nanoseconds, or zero if there is none.
func (in *Instance) SignalChanged() int64 {
	var info unix.Stat_t
	_ = unix.Stat(in.path(standbySignal), &info)
	return info.Ctim.Nano()
}

// OtherStart reports whether the last server was started without the supervisor's settings. PostgreSQL does not
// sync postmaster.opts, so it may be empty after a power failure.
func (in *Instance) OtherStart() bool {
	options, _ := os.ReadFile(in.path(optionsFile))
	return bytes.HasSuffix(options, []byte("\n")) && !bytes.Contains(options, []byte("synchronous_standby_names="+standbyPrefix))
}

// forgetOtherStart removes the trace of someone else's start from a directory that has been accepted. Otherwise the
// supervisor's own next changes would be attributed to that start.
func (in *Instance) forgetOtherStart() error {
	if !in.OtherStart() {
		return nil
	}
	return remove(in.path(optionsFile))
}

// Traces reports who has last used the directory. The directory may be incomplete, or in use.
func (in *Instance) Traces(ctx context.Context, m Membership) decide.Traces {
	if in.Empty() {
		return decide.Traces{}
	}
	control, _ := in.control(ctx) // a failed rewind may have left no control file
	state := control.value("Database cluster state:")
	return decide.Traces{
		Seal: m.Seal, Handled: m.SealedAt != in.SignalChanged(),
		Signal: exists(in.path(standbySignal)), OwnSignal: in.hasOwnSignal(), OtherStart: in.OtherStart(),
		WasPrimary: state == "in production" || state == "shutting down" || state == "shut down", ShutDown: state == "shut down",
	}
}

// Past scans the directory's WAL for traces of a run without the supervisor, which may take long. It does so only if
// the directory has followed the stream, and its seal (the supervisor's own text in standby.signal) is missing or was
// touched. Otherwise it returns zero.
func (in *Instance) Past(ctx context.Context, m Membership) (wal.Past, error) {
	untouched := m.Seal == decide.Sealed && m.SealedAt == in.SignalChanged()
	copied := exists(in.path("backup_label")) // any start would have removed that file
	if untouched || copied || m.Seen.Entry == 0 || in.Empty() {
		return wal.Past{}, nil
	}
	past, err := in.scanBack(ctx)
	if m.Invalid { // a failed rewind may have removed or cut off any file
		return wal.Past{Restarted: past.Restarted}, ctx.Err()
	}
	return past, err
}

func (in *Instance) scanBack(ctx context.Context) (wal.Past, error) {
	var db decide.Database
	checkpoint, err := in.readControl(ctx, &db)
	if err != nil {
		return wal.Past{}, err
	}
	files := in.WAL(db.SegmentSize)
	history, found, err := files.end(checkpoint)
	if err != nil {
		return wal.Past{}, err
	}
	return wal.ScanBack(segments{files, history}, db.SegmentSize, history.Last(), found.Last)
}

// postmaster returns the first and the last line of the server's lock file.
func (in *Instance) postmaster() (pid int, status string) {
	text, _ := os.ReadFile(in.path("postmaster.pid"))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	pid, _ = strconv.Atoi(lines[0])
	return pid, lines[len(lines)-1]
}

// Running reports whether a server is known to run in the directory. The lock file alone does not show that: after a
// reboot, another program may have its process id.
func (in *Instance) Running(ctx context.Context) bool {
	if conn, err := in.dial(ctx); err == nil { // pg_ctl restart reuses our command line, and so our socket
		_ = conn.Close()
		return true
	}
	pid, _ := in.postmaster()
	serves, _ := servesIn(pid, in.Data)
	return serves
}

// StopStray stops a server that someone else has started.
func (in *Instance) StopStray(ctx context.Context) error {
	return run(in.Programs.command(ctx, "pg_ctl", "stop", "--mode=immediate", "--pgdata", in.Data), nil)
}
