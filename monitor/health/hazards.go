package health

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// HazardAccepted is the note that sessions without the setting strict have been warned of a hazard.
const HazardAccepted Problem = "hazard"

const (
	hazardMemory  = time.Hour // for how long a hazard is reported
	hazardClients = 5         // how many clients are kept, and named, for each kind
)

// Hazard is a statement that could skip or double rows. Package pgfront/hazard has the kinds. Reports carry it as JSON.
type Hazard struct {
	Name string
	Risk string // a clause that explains Name, since the node that is asked may be of an earlier release
	Client
}

// Client is the program behind a session, as far as a node knows it.
type Client struct{ Role, Application string }

func (c Client) String() string {
	if c.Application == "" {
		return fmt.Sprintf("role %q", c.Role)
	}
	return fmt.Sprintf("role %q with application %q", c.Role, c.Application)
}

// Hazards are the recent hazards of one node. Any goroutine may use them, and the zero value is empty.
type Hazards struct {
	mu     sync.Mutex
	byName map[string][]notedHazard // the latest first
}

type notedHazard struct {
	Hazard
	at time.Time
}

// Note adds a hazard. If its kind has too many clients, the one that has been quiet longest is forgotten.
func (all *Hazards) Note(h Hazard, now time.Time) {
	h.Role, h.Application = fmt.Sprintf("%.63s", h.Role), fmt.Sprintf("%.63s", h.Application)
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName == nil {
		all.byName = make(map[string][]notedHazard)
	}
	others := slices.DeleteFunc(all.byName[h.Name], func(n notedHazard) bool { return n.Hazard == h })
	all.byName[h.Name] = slices.Insert(others[:min(len(others), hazardClients-1)], 0, notedHazard{h, now})
}

func (all *Hazards) recent(now time.Time) (list []Hazard) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, noted := range all.byName {
		for _, n := range noted {
			if now.Sub(n.at) < hazardMemory {
				list = append(list, n.Hazard)
			}
		}
	}
	return list
}

// hazards adds a note for each kind of hazard. The verdict stays, because the cluster does what it was asked to.
func (d *diagnosis) hazards() {
	risks, clients := make(map[string]string), make(map[string][]string)
	for _, n := range d.nodes {
		for _, h := range n.report.Hazards {
			risks[h.Name] = h.Risk
			if who := h.Client.String(); len(clients[h.Name]) < hazardClients && !slices.Contains(clients[h.Name], who) {
				clients[h.Name] = append(clients[h.Name], who)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(risks)) {
		who := "a session"
		if d.viewer.Monitors {
			who = list(clients[name])
		}
		d.add(Finding{Problem: HazardAccepted,
			Reason:   fmt.Sprintf("In the last hour, %s ran into the hazard %s: %s.", who, name, risks[name]),
			NextStep: "docs/sql/hazards.md has the safe form. To refuse such statements, use ALTER ROLE … SET strict = on."})
	}
}
