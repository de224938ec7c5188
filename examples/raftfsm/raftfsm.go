// Package raftfsm runs a state machine that was written for hashicorp/raft on a WALLE stream. See
// docs/guide/raft.md.
//
// To test it: go test -C examples/raftfsm .
package raftfsm

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"github.com/walle-log/walle/client"
)

// State adapts an empty FSM for Replicate. A command's Index is its entry_id plus lastIndex, which must be the same on
// all instances: 0 for a new service, or the index of the Raft snapshot that was imported.
//
// The parameter names lists the command names that you pass to Call. The FSM gets the data of each such command. Add a
// name whenever the FSM learns a new kind of command.
func State(fsm raft.FSM, lastIndex uint64, names ...string) client.State {
	commands := map[string]func(client.Command) (any, error){}
	for _, name := range names {
		commands[name] = func(c client.Command) (any, error) {
			index, term := lastIndex+uint64(c.Position.Entry), uint64(c.Position.Term)
			return fsm.Apply(&raft.Log{Type: raft.LogCommand, Index: index, Term: term, Data: c.Data, AppendedAt: c.Time}), nil
		}
	}
	return client.State{
		Commands: commands,
		Snapshot: func() (func(io.Writer) error, error) {
			snapshot, err := fsm.Snapshot()
			return func(w io.Writer) error {
				defer snapshot.Release()
				s := &sink{Writer: w}
				err := snapshot.Persist(s)
				return errors.Join(err, s.cancelled)
			}, err
		},
		Restore: func(_ client.Position, r io.Reader) error { return fsm.Restore(io.NopCloser(r)) },
	}
}

// sink remembers a Cancel, since Persist may return nil after it.
type sink struct {
	io.Writer
	cancelled error
}

func (s *sink) ID() string   { return "walle" }
func (s *sink) Close() error { return nil }

func (s *sink) Cancel() error {
	s.cancelled = errors.New("the FSM has cancelled its snapshot")
	return nil
}
