// Package roster lets the servers of a database report on themselves, and carries an operator's requests to them.
// Both go through a shared stream, so WALLE's privileges apply. No guarantee depends on what it holds.
//
// To test it: SLOW_TESTS=1 go test ./failover/supervisor ./cmd/walle/postgres
package roster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/wal"
)

const (
	// Every is how often a server reports.
	Every = time.Second
	// Stale is the age from which a report no longer counts.
	Stale = 10 * time.Second

	recent = 2000 // how many entries Servers reads
)

// Role is what a server is doing.
type Role string

// The roles.
const (
	Starting    Role = "starting"
	Cloning     Role = "cloning"
	Rewinding   Role = "rewinding"
	Standby     Role = "standby"
	Stalled     Role = "stalled" // a standby that does not replay the stream's WAL
	Promoting   Role = "promoting"
	Primary     Role = "primary"
	Stopped     Role = "stopped"
	Unreachable Role = "unreachable" // it no longer reports
)

// Roles returns all roles.
func Roles() []Role {
	return []Role{Starting, Cloning, Rewinding, Standby, Stalled, Promoting, Primary, Stopped, Unreachable}
}

// Server is a server's report.
type Server struct {
	Name     string       `json:"name"`
	Address  string       `json:"address"`
	Role     Role         `json:"role"`
	Timeline wal.Timeline `json:"timeline"`
	Position wal.Position `json:"position"`  // replayed by a standby, or flushed by the primary
	Lag      int64        `json:"lag_bytes"` // WAL in the stream that it has not replayed
	Warnings []string     `json:"warnings,omitempty"`

	// A random value that changes each time the supervisor starts to listen.
	Process  string            `json:"process,omitempty"`
	Started  time.Time         `json:"started,omitzero"` // when PostgreSQL was last started
	Priority int               `json:"priority"`
	Ready    bool              `json:"ready"`              // it is a standby that could take over
	Obstacle decide.Obstacle   `json:"obstacle,omitempty"` // why a standby could not take over
	Settings map[string]string `json:"settings,omitempty"` // a digest of each setting in its configuration
	Periods  *decide.Periods   `json:"periods,omitempty"`
}

// Switch asks the primary of a timeline to hand over.
type Switch struct {
	Timeline wal.Timeline `json:"timeline"`
	To       string       `json:"to"`
}

// Message is an entry of the stream. Readers fail on an entry that has neither Server nor Switch. So a Request
// comes with a Switch for timeline 0, which no primary has, and an Answer comes with a report.
type Message struct {
	Server  *Server   `json:"server,omitempty"`
	Switch  *Switch   `json:"switch,omitempty"`
	Request *Request  `json:"request,omitempty"`
	Answer  *Answer   `json:"answer,omitempty"`
	Time    time.Time `json:"-"`
}

// Roster is the shared stream of one database.
type Roster struct {
	client *client.Client
	stream string
}

// New returns the roster of the database whose WAL is in the named stream.
func New(c *client.Client, name string) Roster { return Roster{c, name + "_servers"} }

// Stream returns the name of the shared stream.
func (r Roster) Stream() string { return r.stream }

// Prepare creates the stream if it is missing, and fails if it holds something else.
func (r Roster) Prepare(ctx context.Context) error {
	if err := r.client.Create(ctx, r.stream, client.StreamOptions{Shared: true, Retention: time.Hour}); err != nil {
		return err
	}
	_, err := r.Servers(ctx)
	return err
}

// Send appends a message, possibly more than once.
func (r Roster) Send(ctx context.Context, m Message) (client.Position, error) {
	data, err := json.Marshal(m)
	if err != nil {
		return client.Position{}, err
	}
	for {
		receipt, err := r.client.Publish(ctx, r.stream, client.Event{Data: data})
		if !errors.Is(err, client.ErrUnknown) || ctx.Err() != nil {
			return receipt.Position, err
		}
	}
}

// Follow yields the messages that follow the given position, which is that of a message that was sent earlier.
func (r Roster) Follow(ctx context.Context, after client.Position) iter.Seq2[Message, error] {
	return r.decode(r.client.Follow(ctx, r.stream, after))
}

func (r Roster) decode(entries iter.Seq2[client.Entry, error]) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for e, err := range entries {
			m := Message{Time: e.Time}
			if err == nil && (json.Unmarshal(e.Data, &m) != nil || m.Server == nil && m.Switch == nil) {
				err = fmt.Errorf("entry %d of stream %q was not written by walle postgres", e.Entry, r.stream)
			}
			if !yield(m, err) {
				return
			}
		}
	}
}

// Servers returns the last report of each server that has been heard from recently, by name.
func (r Roster) Servers(ctx context.Context) ([]Server, error) {
	oldest, err := r.client.Oldest(ctx, r.stream)
	if err != nil {
		return nil, err
	}
	tail, err := r.client.Tail(ctx, r.stream)
	if err != nil {
		return nil, err
	}
	var after client.Position
	if tail.Entry-recent > oldest {
		after.Entry = tail.Entry - recent
	}
	reports := Reports{}
	for m, err := range r.decode(r.client.Read(ctx, r.stream, after)) {
		if err != nil {
			return nil, err
		}
		reports.Add(m)
	}
	return reports.Servers(time.Now()), nil
}
