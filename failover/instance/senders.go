package instance

import (
	"strings"
	"syscall"

	"github.com/prometheus/procfs"
)

// EndOtherSenders does what pg_terminate_backend would do to all WAL senders but that of Replicate, and returns their
// titles. A server that is shutting down runs no statement, so the senders are found in /proc, where there is one.
// A sender whose client does not read needs a second call, because it blocks in sending its last error.
func (s *Server) EndOtherSenders() (titles []string) {
	processes, _ := procfs.AllProcs()
	for _, p := range processes {
		if stat, err := p.Stat(); err != nil || stat.PPID != s.process.Pid || p.PID == int(s.receiver.Load()) {
			continue
		}
		words, _ := p.CmdLine() // the process may have ended
		title := strings.TrimSpace(strings.Join(words, " "))
		if strings.Contains(title, ": walsender ") && syscall.Kill(p.PID, syscall.SIGTERM) == nil {
			titles = append(titles, title)
		}
	}
	return titles
}
