package budget

import (
	"slices"
	"testing"
)

// TestGroupFiles fails where a limit that systemd or a container sets is not looked for.
func TestGroupFiles(t *testing.T) {
	for groups, want := range map[string][]string{
		"0::/system.slice/walle.service\n": {"/system.slice/walle.service/memory.max", "/system.slice/walle.service/memory.high",
			"/system.slice/memory.max", "/system.slice/memory.high", "/memory.max", "/memory.high"},
		"0::/\n": {"/memory.max", "/memory.high"},
		"5:cpu,cpuacct:/a\n4:memory:/a\n0::/\n": {
			"/memory/a/memory.limit_in_bytes", "/memory/memory.limit_in_bytes", "/memory.max", "/memory.high"},
		"": nil,
	} {
		if got := groupFiles(groups); !slices.Equal(got, want) {
			t.Errorf("%q: %v, want %v", groups, got, want)
		}
	}
}
