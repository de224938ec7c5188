package instance

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// A guard is a process that aborts the server when its supervisor is frozen or dead. Such a server can commit nothing,
// but it would answer reads with old data, and attract the clients that look for the primary.
type guard struct {
	cmd   *exec.Cmd
	input io.Writer
}

func startGuard(command []string, pid int, stderr io.Writer) (*guard, error) {
	cmd := exec.Command(command[0], append(slices.Clone(command[1:]), fmt.Sprint(pid))...)
	cmd.Stderr, cmd.SysProcAttr = stderr, &syscall.SysProcAttr{Setpgid: true}
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return &guard{cmd, input}, cmd.Start()
}

func (g *guard) extend(d time.Duration) error {
	if err := binary.Write(g.input, binary.BigEndian, d); err != nil {
		return fmt.Errorf("the server's guard has ended: %w", err)
	}
	return nil
}

func (g *guard) close() {
	_ = g.cmd.Process.Kill()
	_ = g.cmd.Wait()
}

// Guard is the main function of the guard process. It reads durations from input, and aborts the server when the
// latest duration has passed, or when input ends.
func Guard(pid int, input io.Reader, stderr io.Writer) error {
	server, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	expiry := time.AfterFunc(math.MaxInt64, func() {
		abort(server)
		fmt.Fprintln(stderr, "walle: the lease was not renewed in time: stopping PostgreSQL")
	})
	defer expiry.Stop()
	for d := time.Duration(0); binary.Read(input, binary.BigEndian, &d) == nil; {
		expiry.Reset(d)
	}
	abort(server)
	return nil
}
