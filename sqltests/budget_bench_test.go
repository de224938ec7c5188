package sqltests_test

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// appendBudget is how often a node may do each thing for one append in flight.
var appendBudget = []struct {
	name, event      string // event is that of perf
	writer, follower float64
}{
	{"switches", "context-switches", 10, 7},
	{"calls", "raw_syscalls:sys_enter", 25, 15},
	{"futex", "syscalls:sys_enter_futex", 6, 5},
	{"polls", "syscalls:sys_enter_epoll_pwait", 6, 3},
	{"sleeps", "syscalls:sys_enter_nanosleep", 1, 1},
	{"clock", "syscalls:sys_enter_clock_gettime", 0.1, 0.1},
	{"fdatasync", "syscalls:sys_enter_fdatasync", 1.05, 1.05},
}

// BenchmarkAppendBudget counts the system calls and context switches of each node for one append in flight, and
// fails if there are more than appendBudget allows. It needs perf, root, and an idle machine with two processors.
//
//	go test ./sqltests -run xxx -bench AppendBudget -benchtime 10s
func BenchmarkAppendBudget(b *testing.B) {
	c := cluster(b, 3)
	conn := connect(b, c.DSN(1))
	mustExec(b, conn, "CREATE STREAM s", "CLAIM STREAM s")
	loneAppends(b, conn)
	var counters []func() map[string]float64
	for node := 1; node <= c.Nodes(); node++ {
		counters = append(counters, countEvents(b, c.PID(node)))
	}
	for b.Loop() {
		loneAppends(b, conn)
	}
	appends := float64(b.N * (coldAppends + countedAppends))
	writer, second, third := counters[0](), counters[1](), counters[2]()
	report := func(unit string, count, budget float64) {
		b.ReportMetric(count/appends, unit)
		if count/appends > budget {
			b.Errorf("%s: %.2f an append, the budget is %v", unit, count/appends, budget)
		}
	}
	b.ReportMetric(0, "ns/op") // which hides it
	for _, item := range appendBudget {
		report("writer-"+item.name, writer[item.event], item.writer)
		report("follower-"+item.name, max(second[item.event], third[item.event]), item.follower)
	}
}

// countEvents counts the events of appendBudget in all threads of a process, until stop is called.
func countEvents(b *testing.B, pid int) (stop func() map[string]float64) {
	perf := exec.CommandContext(b.Context(), "perf", "stat", "--field-separator", ",", "--pid", strconv.Itoa(pid))
	for _, item := range appendBudget {
		perf.Args = append(perf.Args, "--event", item.event)
	}
	// perf counts while this command runs: from its first line until its input ends.
	perf.Args = append(perf.Args, "--", "sh", "-c", "echo; cat")
	var said bytes.Buffer
	perf.Stderr = &said
	in, inErr := perf.StdinPipe()
	out, outErr := perf.StdoutPipe()
	if err := errors.Join(inErr, outErr, perf.Start()); err != nil {
		b.Skip(err)
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		b.Skipf("perf cannot count here: %v\n%s", perf.Wait(), &said)
	}
	return func() map[string]float64 {
		if err := errors.Join(in.Close(), perf.Wait()); err != nil {
			b.Fatalf("perf: %v\n%s", err, &said)
		}
		counts := make(map[string]float64)
		for line := range strings.Lines(strings.ReplaceAll(said.String(), ",", " ")) {
			var count float64
			var event string
			if _, err := fmt.Sscan(line, &count, &event); err == nil {
				counts[event] = count
			}
		}
		if len(counts) != len(appendBudget) {
			b.Fatalf("perf has not counted all events:\n%s", &said)
		}
		return counts
	}
}
