package budget

import (
	"math"
	"testing"
	"testing/fstest"
)

// TestProcessorQuota fails if a quota of either version of control groups is missed, or one is made up.
func TestProcessorQuota(t *testing.T) {
	for want, files := range map[float64]map[string]string{
		0.5:         {"a/b/cpu.max": "200000 100000", "a/cpu.max": "50000 100000"},
		1.5:         {"cpu/cpu.cfs_quota_us": "75000", "cpu/cpu.cfs_period_us": "50000"},
		math.Inf(1): {"cpu.max": "max 100000", "cpu/a/cpu.cfs_quota_us": "-1", "cpu/a/cpu.cfs_period_us": "100000"},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("3:cpu,cpuacct:/a\n0::/a/b\n")}}
		for name, text := range files {
			root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := processorQuota(root); got != want {
			t.Errorf("%v: got %v, want %v", files, got, want)
		}
	}
}
