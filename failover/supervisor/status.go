package supervisor

import (
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/failover/wal"
)

// A topic is a source of warnings. The new warnings of a topic replace its previous ones.
type topic int

const (
	aboutServer topic = iota
	aboutLogin
	aboutReplay
	aboutSlots
	aboutStream
	aboutSettings
	aboutTables
	aboutSubscriptions
	aboutBackups
	aboutUpload
	aboutRoom
	aboutExpiry
	aboutTrims
	aboutRetention
	aboutRoster
	aboutName
	topics
)

// status is what this server tells others, and what it has heard from them. It is safe for concurrent use.
type status struct {
	cfg      Config
	changed  chan struct{}      // the role has changed
	switches chan roster.Switch // holds the latest request for a switch
	requests chan roster.Request
	answers  chan roster.Answer

	mu       sync.Mutex // guards what follows
	self     roster.Server
	stream   decide.State
	heard    time.Time // when stream was read
	closed   bool      // the server admits no sessions
	atEnd    bool      // see decide.Standby
	rejects  bool
	leads    func() bool // set with the role Primary
	warnings [topics][]string
	others   roster.Reports
}

func newStatus(cfg Config) *status {
	return &status{
		cfg: cfg, changed: make(chan struct{}, 1), switches: make(chan roster.Switch, 1),
		requests: make(chan roster.Request), answers: make(chan roster.Answer, 64), others: roster.Reports{},
		self: roster.Server{
			Name: cfg.Name, Role: roster.Starting, Priority: cfg.Priority,
			Periods: new(cfg.periods()),
		},
	}
}

func (s *status) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// beginRun forgets what was known of the previous run.
func (s *status) beginRun(address string, state decide.State) {
	s.setStream(state)
	s.setReplay(false, false)
	s.locked(func() { s.self.Address, s.self.Started = address, time.Now() })
}

func (s *status) setReplay(atEnd, rejects bool) {
	s.locked(func() { s.atEnd, s.rejects = atEnd, rejects })
}

// setSettings records the digests of the server's settings. It adds the flags for backups, which should also be
// the same on all servers.
func (s *status) setSettings(digests map[string]string) {
	digests["--backup-every"] = s.cfg.BackupEvery.String()
	digests["--keep"] = s.cfg.Keep.String()
	digests["--keep-archived"] = s.cfg.KeepArchived.String()
	s.locked(func() { s.self.Settings = digests })
}

// setUnfed describes a standby that runs without WALLE.
func (s *status) setUnfed(open bool) {
	s.locked(func() {
		s.closed, s.heard = !open, time.Time{}
		s.setRoleLocked(roster.Standby)
	})
}

func (s *status) setClosed(closed bool) { s.locked(func() { s.closed = closed }) }

// setStall records why the standby is stalled. nil means that it is not.
func (s *status) setStall(why error) { s.warnOf(aboutReplay, why) }

func (s *status) setStream(state decide.State) {
	s.locked(func() { s.stream, s.heard = state, time.Now() })
}

func (s *status) setPosition(p wal.Position) {
	s.locked(func() {
		s.self.Position = p
		if s.self.Role != roster.Primary {
			s.self.Timeline, s.self.Lag = s.stream.History.At(p-1), p.Behind(s.stream.End)
		}
	})
}

func (s *status) setPrimary(state decide.State, leads func() bool) {
	s.locked(func() {
		s.self.Timeline, s.self.Position, s.self.Lag, s.leads = state.Timeline(), state.End, 0, leads
		s.stream = state
		s.setRoleLocked(roster.Primary)
	})
}

func (s *status) setRole(role roster.Role) { s.locked(func() { s.setRoleLocked(role) }) }

func (s *status) setRoleLocked(role roster.Role) {
	if role == s.self.Role {
		return
	}
	s.self.Role = role
	s.cfg.Log.Info("the server has a new role", "role", role)
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// warn logs those warnings that are new.
func (s *status) warn(about topic, warnings ...string) {
	s.locked(func() {
		for _, w := range warnings {
			if !slices.Contains(s.warnings[about], w) {
				s.cfg.Log.Warn(w)
			}
		}
		s.warnings[about] = warnings
	})
}

func (s *status) warnOf(about topic, err error) {
	if err == nil {
		s.warn(about)
		return
	}
	s.warn(about, err.Error())
}

func (s *status) report() roster.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	self := s.self
	self.Warnings = slices.Concat(s.warnings[:]...)
	if self.Role == roster.Primary && !s.leads() || self.Role == roster.Standby && time.Since(s.heard) > roster.Stale {
		self.Role = roster.Unreachable
	}
	if (self.Role == roster.Standby || self.Role == roster.Starting) && len(s.warnings[aboutReplay]) > 0 {
		self.Role = roster.Stalled
	}
	if self.Role == roster.Standby && s.closed {
		self.Role = roster.Starting
	}
	if self.Role == roster.Standby {
		self.Obstacle = s.standbyLocked().Obstacle(s.stream)
		self.Ready = self.Obstacle == ""
	}
	return self
}

// standing returns this server as a standby, and the state that was last read.
func (s *status) standing() (decide.Standby, decide.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.standbyLocked(), s.stream
}

func (s *status) standbyLocked() decide.Standby {
	return decide.Standby{
		Name: s.self.Name, Priority: s.self.Priority, Replayed: s.self.Position,
		AtEnd: s.atEnd, NoLogin: len(s.warnings[aboutLogin]) > 0, Rejects: s.rejects,
	}
}

func (s *status) servers() []roster.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.others.Servers(time.Now())
}

// readyStandbys returns the other servers that could take over.
func (s *status) readyStandbys() (standbys []decide.Standby) {
	for _, other := range s.servers() {
		if other.Ready && other.Name != s.cfg.Name {
			standbys = append(standbys, decide.Standby{Name: other.Name, Priority: other.Priority, Replayed: other.Position})
		}
	}
	return standbys
}

// answersReads reports whether the server is a standby that admits sessions, whether or not it reaches WALLE.
func (s *status) answersReads() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.self.Role == roster.Standby && !s.closed && len(s.warnings[aboutReplay]) == 0
}
