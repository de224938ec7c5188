package budget

import (
	"bufio"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strings"
)

// unknownMemory is the memory size that is assumed if the system does not report one.
const unknownMemory = 4 << 30

// MachineLimit is how many bytes of memory this process may use: the machine's, or as many as
// its container or service gives it.
func MachineLimit() int64 {
	most := int64(unknownMemory)
	if kib, ok := meminfo("MemTotal"); ok {
		most = kib << 10
	}
	return min(most, groupLimit(os.DirFS("/")))
}

// groupLimit returns the lowest limit of the process's control groups, or math.MaxInt64.
func groupLimit(root fs.FS) int64 {
	least := int64(math.MaxInt64)
	note := func(text string) {
		var limit int64
		if _, err := fmt.Sscan(text, &limit); err == nil { // "max" does not parse, and means no limit
			least = min(least, limit)
		}
	}
	for _, file := range groupFiles(readText(root, "proc/self/cgroup")) {
		note(readText(root, "sys/fs/cgroup", file))
		// A container cannot see the control groups around it, such as its pod's. With cgroups version 1, memory.stat
		// reports their lowest limit.
		_, inherited, _ := strings.Cut(readText(root, "sys/fs/cgroup", path.Dir(file), "memory.stat"), "hierarchical_memory_limit ")
		note(inherited)
	}
	return least
}

// readText returns the content of a file. It returns "" for a missing file, which means that no limit is set.
func readText(root fs.FS, parts ...string) string {
	text, _ := fs.ReadFile(root, path.Join(parts...))
	return string(text)
}

// groupFiles lists the files in which Linux may state the memory limit of the process. They include memory.high, above
// which the kernel stalls the process.
func groupFiles(groups string) []string {
	return controlFiles(groups, "memory", "memory.limit_in_bytes", "memory.max", "memory.high")
}

// controlFiles lists the files that may hold a controller's limit, in the process's control group and in all groups
// around it. version1 and version2 are the files' names in the two versions of cgroups. groups is the content of
// /proc/self/cgroup. A container sees its own group as the outermost.
func controlFiles(groups, controller, version1 string, version2 ...string) []string {
	var files []string
	for line := range strings.Lines(groups) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		dir, names := "", version2
		if slices.Contains(strings.Split(parts[1], ","), controller) {
			dir, names = "/"+controller, []string{version1}
		} else if parts[1] != "" {
			continue
		}
		for group := parts[2]; ; group = path.Dir(group) {
			for _, name := range names {
				files = append(files, path.Join(dir, group, name))
			}
			if group == "/" || group == "." {
				break
			}
		}
	}
	return files
}

// meminfo reads a line of Linux's /proc/meminfo.
func meminfo(name string) (kib int64, ok bool) {
	f, err := os.Open("/proc/meminfo")
	if err != nil {
		return 0, false
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if n, err := fmt.Sscanf(lines.Text(), name+": %d kB", &kib); err == nil && n == 1 {
			return kib, true
		}
	}
	return 0, false
}

// GoLimit returns the limit of Go's runtime, or 0 if it has none.
func GoLimit() int64 {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 { // -1 only reads the limit
		return limit
	}
	return 0
}
