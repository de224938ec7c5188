package hazard

import (
	"strings"
	"time"

	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// Recorder tells the operator of the hazards of one node. Any goroutine may use it.
type Recorder struct {
	meters *metrics.Meters
	recent *health.Hazards
}

// NewRecorder starts the metric of every kind at zero.
func NewRecorder(meters *metrics.Meters, recent *health.Hazards) *Recorder {
	for _, row := range table {
		meters.ExpectHazard(row.name)
	}
	for _, name := range retired {
		meters.ExpectHazard(name)
	}
	return &Recorder{meters, recent}
}

// Session is the session whose statements a Guard checks.
type Session interface {
	// Strict returns the setting of that name.
	Strict() bool
	// Warn sends a WARNING, if the client wants it.
	Warn(*pgerror.Error)
	// Client returns who is connected. Any goroutine may call it.
	Client() health.Client
}

// Guard decides what a hazard means for one session. Only that session's goroutine may use it, unless a method says
// otherwise. No method changes the warning that it is given.
type Guard struct {
	Recorder *Recorder
	Session  Session
}

// Strict reports whether Check refuses. It lets a statement look for a hazard beforehand only if that matters.
func (g Guard) Strict() bool { return g.Session.Strict() }

// Check returns the warning as an error if the session is strict, and otherwise sends it. The statement must not have had
// any effect yet.
func (g Guard) Check(k Kind, warning *pgerror.Error) error {
	if g.Strict() {
		return g.Refuse(k, warning)
	}
	g.Warn(k, warning)
	return nil
}

// Warn is for a statement that has had its effect. An error would say that it has not, so even a strict session is only
// warned.
func (g Guard) Warn(k Kind, warning *pgerror.Error) { g.Session.Warn(g.Accept(k, warning)) }

// Accept records a hazard, and returns the warning for the caller to send. Any goroutine may call it.
func (g Guard) Accept(k Kind, warning *pgerror.Error) *pgerror.Error {
	g.Recorder.meters.Hazard(k.String(), metrics.HazardWarned)
	g.Recorder.recent.Note(health.Hazard{Name: k.String(), Risk: table[k].risk, Client: g.Session.Client()}, time.Now())
	return k.mark(*warning)
}

// Refuse records a hazard, and returns the error for a strict session. Any goroutine may call it.
func (g Guard) Refuse(k Kind, reason *pgerror.Error) error {
	g.Recorder.meters.Hazard(k.String(), metrics.HazardRefused)
	refusal := k.mark(*reason)
	refusal.Code = pgerror.Hazard
	refusal.Hint = strings.TrimSpace(refusal.Hint + " To accept the hazard " + k.String() + ", SET strict = off.")
	return refusal
}

// mark names the hazard in the field for a constraint, which no other warning has.
func (k Kind) mark(message pgerror.Error) *pgerror.Error {
	message.Constraint = k.String()
	return &message
}

// Once keeps something that runs many times, such as a prepared statement, from repeating its warnings. The zero value
// has given none.
type Once struct{ warned [len(table)]bool }

// Due reports whether Check would do anything. A strict session is refused every time.
func (o *Once) Due(g Guard, k Kind) bool { return !o.warned[k] || g.Strict() }

// Check is Guard.Check, unless that would repeat a warning.
func (o *Once) Check(g Guard, k Kind, warning *pgerror.Error) error {
	if !o.Due(g, k) {
		return nil
	}
	err := g.Check(k, warning)
	o.warned[k] = err == nil
	return err
}
