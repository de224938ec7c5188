package outbox

import (
	"fmt"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// The first start pairs a table with a stream, and so does --accept. The checks in this file come before either side is
// changed.

// admit refuses a first start on a non-empty table, which may be a mistake. Nothing distinguishes an outbox with
// waiting rows from a business table, or from an outbox whose rows another program has already sent and marked.
func (o *options) admit(t *table) error {
	if !t.hasUnpairedRows || o.moveExisting {
		return nil
	}
	return &problem{
		text:   fmt.Sprintf("table %s is not empty, and has never been relayed", t.name),
		detail: "The relay would publish and DELETE all its rows, including any that are marked as sent. --dry-run counts them.",
		hint:   "Use a separate table as the outbox. If every row is an event that has yet to be sent, add --move-existing.",
	}
}

func (o *options) isPairing(t *table) bool { return t.found.state.Stream == "" || o.accepting }

// findStream reports whether the stream has to be created. It refuses to create one if the table was already paired
// with a stream, because an empty stream would only get in the way of a restore.
func (o *options) findStream(t *table, s *stream) (missing bool, err error) {
	switch err := s.describe(); {
	case client.Code(err) != codeNoRelation:
		return false, err
	case !o.isPairing(t):
		return false, errStreamGone(t.name, o.stream, t.found.state.State)
	case !o.create:
		return false, &problem{text: fmt.Sprintf("stream %q does not exist", o.stream), hint: "Give --create to make it from the table's columns."}
	}
	return true, nil
}

// ensureStream creates a missing stream. Before the table is paired with a stream, it also checks that they fit.
func (o *options) ensureStream(t *table, s *stream) error {
	missing, err := o.findStream(t, s)
	if missing {
		err = s.create(t.shape, o.key)
	}
	if err != nil || !o.isPairing(t) {
		return err
	}
	return t.match(s)
}
