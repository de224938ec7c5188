package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/rig"
)

// usage is what the nodes have used since their start. It is read from /proc, and so it is zero on other
// systems than Linux.
type usage struct {
	processor     time.Duration
	memory        int64 // bytes resident now
	disk, written int64 // disk counts the bytes written to the disk, and written counts those written to files and sockets
}

const tick = 10 * time.Millisecond // the unit of /proc/PID/stat

func usageOf(c *rig.Cluster) (sum usage) {
	for _, n := range c.Members() {
		u := usageOfNode(n)
		sum.processor += u.processor
		sum.memory += u.memory
		sum.disk += u.disk
		sum.written += u.written
	}
	return sum
}

func (u usage) since(before usage) usage {
	return usage{u.processor - before.processor, u.memory - before.memory, u.disk - before.disk, u.written - before.written}
}

func usageOfNode(n *rig.Node) (u usage) {
	proc := fmt.Sprintf("/proc/%d/", n.PID())
	stat, _ := os.ReadFile(proc + "stat")
	if _, rest, ok := strings.Cut(string(stat), ") "); ok {
		var user, system int64
		fields := strings.Fields(rest)
		fmt.Sscan(fields[11], &user)
		fmt.Sscan(fields[12], &system)
		u.processor = time.Duration(user+system) * tick
	}
	status, _ := os.ReadFile(proc + "status")
	u.memory = 1024 * field(status, "VmRSS:")
	io, _ := os.ReadFile(proc + "io")
	u.disk, u.written = field(io, "write_bytes:"), field(io, "wchar:")
	return u
}

func field(text []byte, name string) (value int64) {
	_, rest, _ := strings.Cut(string(text), name)
	fmt.Sscan(rest, &value)
	return value
}
