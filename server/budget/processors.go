package budget

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
)

// Processors returns how many processors the process may keep busy. GOMAXPROCS alone does not say that: Go rounds the
// quota of a container up, and to at least 2.
func Processors() float64 { return min(float64(runtime.GOMAXPROCS(0)), processorQuota(os.DirFS("/"))) }

// processorQuota returns the lowest quota of the process's control groups, or infinity.
func processorQuota(root fs.FS) float64 {
	least := math.Inf(1)
	for _, file := range controlFiles(readText(root, "proc/self/cgroup"), "cpu", "cpu.cfs_quota_us", "cpu.max") {
		// cpu.max holds both the quota and the period. If no quota is set, the first value is "max" or -1.
		text := readText(root, "sys/fs/cgroup", file) + " " + readText(root, "sys/fs/cgroup", path.Dir(file), "cpu.cfs_period_us")
		var quota, period float64
		if _, err := fmt.Sscan(text, &quota, &period); err == nil && quota > 0 {
			least = min(least, quota/period)
		}
	}
	return least
}
