package roster

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/walle-log/walle/client"
)

// Action is what an operator asks of a server.
type Action string

// The actions.
const (
	Check   Action = "check"   // a standby checks afresh whether it could take over
	Restart Action = "restart" // the answer comes before the shutdown
	Backup  Action = "backup"
	Pause   Action = "pause"
	Resume  Action = "resume"
)

// Request asks one server to act.
type Request struct {
	ID     string `json:"id"`
	Server string `json:"server"`
	Action Action `json:"action"`
	// EmptyUnlogged means that the operator accepts the loss of the rows in unlogged tables. Those tables are emptied
	// by a Restart of the primary, or by the switch that follows a Check.
	EmptyUnlogged bool `json:"empty_unlogged,omitempty"`
}

// Answer is the outcome of the request with the same ID.
type Answer struct {
	ID    string `json:"id"`
	Error string `json:"error,omitempty"`
}

// Ask sends a request, and waits for its answer for as long as the server keeps reporting from the same run of
// PostgreSQL. It fills in the request's ID and Server, and returns the request's position in the stream.
func (r Roster) Ask(ctx context.Context, s Server, request Request) (client.Position, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(2*Stale, func() { cancel(fmt.Errorf("%q does not answer", s.Name)) })
	defer silence.Stop()
	request.ID, request.Server = rand.Text(), s.Name
	sent, err := r.Send(ctx, Message{Switch: &Switch{}, Request: &request})
	if err != nil {
		return sent, err
	}
	return sent, r.Await(ctx, sent, func(m Message) (bool, error) {
		answered := m.Answer != nil && m.Answer.ID == request.ID
		switch {
		case m.Server.Name != s.Name:
			return false, nil
		case answered && m.Answer.Error != "":
			return false, fmt.Errorf("%s: %s", s.Name, m.Answer.Error)
		case !answered && (m.Server.Role == Stopped || !m.Server.Started.Equal(s.Started)):
			return false, fmt.Errorf("%q has stopped before it could answer", s.Name)
		case !answered && m.Server.Process != s.Process:
			return false, fmt.Errorf("%q has lost contact meanwhile, and may or may not have carried out the request", s.Name)
		}
		silence.Reset(2 * Stale)
		return answered, nil
	})
}

// Await calls the function done for each report after the given position, until the function returns true or an error.
func (r Roster) Await(ctx context.Context, after client.Position, done func(Message) (bool, error)) error {
	for m, err := range r.Follow(ctx, after) {
		if err != nil {
			return err
		}
		if m.Server == nil {
			continue
		}
		if ok, err := done(m); ok || err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}
