package admin

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
)

// The loser of two concurrent ALTER CLUSTER must not be told about the members of a stream.
func TestConcurrentArchiveChange(t *testing.T) {
	if err := explainSetup(state.Location{}, state.ErrMovedOn); !strings.Contains(err.Error(), "has changed the archive") {
		t.Error(err)
	}
}
