package lead

import (
	"encoding/gob"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// GuardCommand returns the hidden command that the guard runs. Its argument is the descriptor of the socket to the
// wrapper, which is the process walle lead or walle work.
func GuardCommand() *cobra.Command {
	var forCrew bool
	cmd := &cobra.Command{
		Use: GuardName, Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			fd, err := strconv.Atoi(args[0])
			if err == nil {
				runGuard(openSocket(fd), forCrew)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&forCrew, "crew", false, "guard the commands of walle work")
	return cmd
}

// runGuard is the main function of the guard. It ignores errors in sending reports, because such an error means that
// the wrapper is gone, and the channel of orders then closes anyway.
func runGuard(socket *os.File, forCrew bool) {
	catchForwarded() // the guard must survive these signals, which a service manager may send to all processes
	adoptOrphans()
	orders, reports := make(chan order), gob.NewEncoder(socket)
	go receive(socket, orders)
	_ = reports.Encode(report{})
	if forCrew {
		guardCrew(orders, reports)
	} else {
		guardFamily(orders, reports)
	}
}

func guardFamily(orders <-chan order, reports *gob.Encoder) {
	first, ok := <-orders
	if !ok {
		return
	}
	expired := time.After(first.After)
	pid, err := startCommand(first)
	if err != nil {
		_ = reports.Encode(notStarted(first, err))
		return
	}
	// Ignore SIGTTOU, so that the guard can print warnings. This is done only now, so that the command does not
	// inherit the setting.
	signal.Ignore(syscall.SIGTTOU)
	_ = reports.Encode(report{Group: pid})
	childless := reap(pid, func(status syscall.WaitStatus) { _ = reports.Encode(report{Status: status}) })
	go func() {
		<-childless
		_ = reports.Encode(report{Childless: true})
	}()

	awaitExpiry(orders, expired)
	f := newFamily(os.Getpid())
	f.group = pid
	f.destroy(childless)
}

func notStarted(o order, err error) report {
	failure := CannotStart(err)
	return report{Job: o.Job, Code: failure.Code, Failure: failure.Error()}
}

func startCommand(o order) (pid int, err error) {
	cmd := exec.Command(o.Argv[0], o.Argv[1:]...)
	cmd.Env = append(os.Environ(), o.Env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Foreground: o.Foreground}
	dieWithParent(cmd.SysProcAttr)
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	return cmd.Process.Pid, nil
}

// awaitExpiry returns when the orders end, or the last one has expired.
func awaitExpiry(orders <-chan order, expired <-chan time.Time) {
	for {
		select {
		case o, ok := <-orders:
			if !ok {
				return
			}
			expired = time.After(o.After)
		case <-expired:
			return
		}
	}
}
