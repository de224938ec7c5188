package instance

import (
	"strings"
	"syscall"

	"github.com/prometheus/procfs"
)

// EndOtherSenders terminates all WAL senders except the one for Replicate, as pg_terminate_backend would, and
// returns their process titles. A server that is shutting down runs no statements, so the senders are looked up in
// /proc, if the system has it. A sender whose client does not read needs a second call, because it blocks while it
// sends its last error.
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
