package lead

import (
	"strings"
	"syscall"
	"testing"
)

// TestFamilyOutOfReach fails where a command of another user survives silently, or each signal repeats the warning.
func TestFamilyOutOfReach(t *testing.T) {
	for result, want := range map[error]int{nil: 0, syscall.ESRCH: 0, syscall.EPERM: 1} {
		var stderr strings.Builder
		f := family{group: 42, stderr: &stderr, kill: func(int, syscall.Signal) error { return result }}
		f.signalGroup(syscall.SIGTERM)
		f.signalGroup(syscall.SIGKILL)
		if strings.Count(stderr.String(), "cannot signal process group 42") != want {
			t.Errorf("after %v, it said %q", result, &stderr)
		}
	}
}
