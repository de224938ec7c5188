package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	servers "github.com/walle-log/walle/internal/launch"
)

// A command that waits for something to print must end when its reader does.
func testClosedPipe(s shell) {
	s.want("created stream quiet", "", "stream", "create", "quiet")
	in, typed := io.Pipe()
	defer typed.Close()
	s.start(in, "append", "quiet") // walle leader needs a writer to show
	fmt.Fprintln(typed, "only")
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	for _, args := range [][]string{
		{"tail", "-f", "quiet"},
		{"leader", "--watch", "quiet"},
		{"leader", "--watch"},
		{"sql", "-c", "TAIL STREAM quiet FROM 1"},
	} {
		cmd := exec.CommandContext(ctx, os.Args[0], append(args, "--json", "--dsn", "walle@"+servers.Hosts(s.nodes))...)
		cmd.Env = append(os.Environ(), asProgram+"=1")
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			s.Fatal(err)
		}
		bufio.NewScanner(out).Scan()
		out.Close()
		err = cmd.Wait()
		status := cmd.ProcessState.Sys().(syscall.WaitStatus)
		if status.ExitStatus() != exitNoReader && status.Signal() != syscall.SIGPIPE { // it may have had more to print
			s.Errorf("walle %q does not end as by SIGPIPE: %v", args, err)
		}
	}
}
