package instance

import (
	"errors"
	"os/exec"
	"testing"
)

// The supervisor must not give up because one of PostgreSQL's programs was killed.
func TestRefuse(t *testing.T) {
	for script, want := range map[string]bool{"exit 1": true, "kill -9 $$": false} {
		err := new(Instance).Refuse(run(exec.Command("sh", "-c", script), nil))
		if _, got := errors.AsType[Refusal](err); got != want || err == nil {
			t.Errorf("%s: got %#v", script, err)
		}
	}
}
