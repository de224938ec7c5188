package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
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

// Ctrl-C also kills the writer of a pipe. No command may store the line that the writer has left unfinished.
func testInterruptedPipe(s shell) {
	s.want("created stream cut", "", "stream", "create", "cut")
	for _, args := range [][]string{
		{"append", "cut"}, {"append", "cut", "--whole"}, {"load", "cut", "-"},
		{"sql", "-c", "CLAIM STREAM cut", "-c", "COPY cut (data) FROM STDIN"},
	} {
		cmd := exec.CommandContext(s.Context(), os.Args[0], append(args, "--dsn", "walle@"+servers.Hosts(s.nodes))...)
		var said strings.Builder
		cmd.Env, cmd.Stderr = append(os.Environ(), asProgram+"=1"), &said
		in, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil { // it is more than a pipe holds, so the command is reading when the write returns
			_, err = io.WriteString(in, strings.Repeat("x", 2<<20))
		}
		if err != nil {
			s.Fatal(args, err)
		}
		if err := errors.Join(cmd.Process.Signal(os.Interrupt), in.Close()); err != nil {
			s.Fatal(args, err)
		}
		if cmd.Wait() == nil {
			s.Errorf("walle %q exits with 0: %s", args, &said)
		}
		s.want(`{"count":0}`, "", "sql", "--json", "-c", "SELECT count(*) FROM cut")
	}
}
