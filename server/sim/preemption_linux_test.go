package sim

import (
	"fmt"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// avoidPreemption starts the test program again, unless it has done so already.
//
// Go's monitor thread preempts a goroutine that has run for 10 ms of real time, and lets the others go first. On a busy
// machine that happens at random points of every run, whenever the kernel gives the processor to another program. Go has no
// setting against it. But the monitor sleeps between its rounds, and Linux may prolong a thread's sleeps by its timer slack.
// A thread inherits that slack, so the test program sets it and starts again. Simulated time needs no real timer.
//
// Without the slack the tests are just as valid, and fewer seeds repeat their runs.
func avoidPreemption() {
	const slack = 2 * time.Second
	if os.Getenv("SIM_HAS_RESTARTED") != "" {
		return
	}
	runtime.LockOSThread() // the slack belongs to a thread
	defer runtime.UnlockOSThread()
	program, err := os.Executable()
	if err == nil {
		err = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0)
	}
	if err == nil {
		err = unix.Exec(program, os.Args, append(os.Environ(), "SIM_HAS_RESTARTED=1"))
	}
	fmt.Fprintln(os.Stderr, "goroutines may be preempted:", err)
}
