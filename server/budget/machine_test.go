package budget

import (
	"math"
	"slices"
	"testing"
	"testing/fstest"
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

// TestGroupLimit fails if the limit of a parent group is missed, or one is made up.
func TestGroupLimit(t *testing.T) {
	const none = "9223372036854771712"
	for want, files := range map[int64]map[string]string{
		500:           {"a/b/memory.max": "max", "a/b/memory.high": "600", "a/memory.max": "500"},
		700:           {"memory/memory.limit_in_bytes": none, "memory/memory.stat": "rss 5\nhierarchical_memory_limit 700\ntotal_rss 5"},
		math.MaxInt64: {"memory.max": "max", "memory.stat": "anon 5"},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("4:memory:/pod/container\n0::/a/b\n")}}
		for name, text := range files {
			root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := groupLimit(root); got != want {
			t.Errorf("%v: got %v, want %v", files, got, want)
		}
	}
}
