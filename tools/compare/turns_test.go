package main

import (
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

// TestPassTurn says that a turn stops the processes of one session, and continues those of the other.
func TestPassTurn(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("turns need Linux")
	}
	var sessions [2]int
	for i := range sessions {
		cmd := exec.CommandContext(t.Context(), "sleep", "600")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() }) // it is killed with the context
		sessions[i] = cmd.Process.Pid
	}
	next := func(pid int) (status syscall.WaitStatus) {
		if _, err := syscall.Wait4(pid, &status, syscall.WUNTRACED|syscall.WCONTINUED, nil); err != nil {
			t.Fatal(err)
		}
		return status
	}
	for turn := range 4 {
		from, to := sessions[turn%2], sessions[1-turn%2]
		if err := passTurn(from, to); err != nil {
			t.Fatal(err)
		}
		if !next(from).Stopped() || turn > 0 && !next(to).Continued() {
			t.Fatalf("turn %d has not passed", turn)
		}
	}
}
