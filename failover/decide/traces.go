package decide

// Seal says what the supervisor expects to find in a directory's standby.signal.
//
// PostgreSQL writes no WAL of its own while that file exists, and a promotion deletes it. So the supervisor writes its
// own text into the file, and keeps the file even on the primary. As long as the text is there, the directory has not
// run as a primary without the supervisor.
type Seal string

// The states of the seal.
const (
	NoSeal   Seal = ""       // the directory is new to the supervisor, or was left by release 0.4, whose file is empty
	Sealed   Seal = "sealed" // the file should have the supervisor's text
	Unsealed Seal = "open"   // the supervisor is promoting, rewinding or replacing the directory
)

// Traces show who has last used a data directory.
type Traces struct {
	Seal       Seal
	Signal     bool // standby.signal exists
	OwnSignal  bool // standby.signal has the supervisor's text
	Handled    bool // the file's inode has changed: it may have been moved away and back, or have a new owner
	OtherStart bool // the last server was started without the supervisor's settings
	WasPrimary bool // the control file was last written by a primary
	ShutDown   bool // that primary was shut down cleanly
}

// Altered reports whether the directory may have been written without the supervisor (P12). A standby that was started
// by hand alters nothing.
func (t Traces) Altered() bool {
	switch {
	case t.OtherStart && (t.WasPrimary || !t.Signal):
		return true
	case t.Seal == Sealed:
		return !t.OwnSignal || t.Handled && (t.ShutDown || t.OtherStart)
	}
	return t.Seal == NoSeal && !t.Signal && t.ShutDown // single-user mode leaves the directory like this
}
