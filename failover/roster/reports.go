package roster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/failover/wal"
)

// Reports holds the last report of each supervisor.
type Reports map[reporter]report

type reporter struct{ name, process string }

type report struct {
	Message
	replaced bool // another supervisor has started under the name since
}

// Add keeps a message if it is a report. A new supervisor is assumed to be a restart of the previous one with the
// same name. If the previous one reports again, they count as two servers.
func (r Reports) Add(m Message) {
	if m.Server == nil {
		return
	}
	sender := reporter{m.Server.Name, m.Server.Process}
	_, known := r[sender]
	for other, last := range r {
		switch {
		case other.name != sender.name:
		case last.Server.Role == Stopped || m.Time.Sub(last.Time) >= Stale:
			delete(r, other)
		case !known:
			r[other] = report{Message: last.Message, replaced: true}
		}
	}
	r[sender] = report{Message: m}
}

// Servers returns the reports by name. A server is unreachable if its report is stale, or if it still claims to be the
// primary of a timeline that has ended.
func (r Reports) Servers(now time.Time) (servers []Server) {
	var newest wal.Timeline
	for m := range maps.Values(r) {
		if now.Sub(m.Time) < Stale {
			newest = max(newest, m.Server.Timeline)
		}
	}
	for m := range maps.Values(r) {
		if m.replaced {
			continue
		}
		s := *m.Server
		if s.Role != Stopped && now.Sub(m.Time) >= Stale || s.Role == Primary && s.Timeline < newest {
			s.Role, s.Ready = Unreachable, false
		}
		servers = append(servers, s)
	}
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address)) })
	return servers
}

// Running reports whether the server's supervisor still reports.
func (s Server) Running() bool { return s.Role != Stopped && s.Role != Unreachable }

// CheckName fails if several running servers have a name. Requests, switches and pauses could not tell them apart.
func CheckName(servers []Server, name string) error {
	count := 0
	for _, s := range servers {
		if s.Name == name && s.Running() {
			count++
		}
	}
	if count > 1 {
		return fmt.Errorf("%d servers have the name %q: restart them with a different --name each", count, name)
	}
	return nil
}
