package lead

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// dieWithParent has the kernel kill a child when this process dies. This matters if the guard process and walle lead
// are killed together, so that neither can kill the command.
func dieWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

// adoptOrphans makes this process, instead of init, the parent of each descendant whose own parent exits.
func adoptOrphans() {
	// An emulator may lack this call; the process group can still be signalled.
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
}

// descendants lists the processes below an ancestor, without the spared ones and those below them.
func descendants(ancestor int, spared []int) []process {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil // /proc belongs to another PID namespace
	}
	entries, _ := os.ReadDir("/proc")
	children := map[int][]process{}
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil && !slices.Contains(spared, pid) {
			if p, parent, ok := maybeReadProcess(pid); ok {
				children[parent] = append(children[parent], p)
			}
		}
	}
	found := children[ancestor]
	delete(children, ancestor) // an id that is reused during the listing could make a cycle
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].pid]...)
	}
	return found
}

// maybeReadProcess parses "PID (NAME) STATE PARENT GROUP …", where the name may contain any character.
func maybeReadProcess(pid int) (p process, parent int, ok bool) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // the process may be gone
	var state string
	_, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent, &p.group)
	p.pid, p.stopped = pid, state == "T"
	return p, parent, err == nil
}
