package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Many clients must neither fill the memory nor hide another kind, and a corrected program must leave the report.
func TestHazardsAreBounded(t *testing.T) {
	var all Hazards
	start := time.Now()
	all.Note(Hazard{Name: "rare"}, start)
	for i := range 100 {
		all.Note(Hazard{Name: "common", Client: Client{Application: fmt.Sprint(i)}}, start.Add(time.Minute))
	}
	for after, want := range map[time.Duration]int{time.Minute: hazardClients + 1, hazardMemory: hazardClients, 2 * hazardMemory: 0} {
		if got := all.recent(start.Add(after)); len(got) != want {
			t.Errorf("after %v: %v, want %d hazards", after, got, want)
		}
	}
}

// Only a role that monitors may learn who is connected.
func TestHazardsNameClients(t *testing.T) {
	n := new(nodeState)
	n.report.Hazards = []Hazard{{Name: "unread_ack", Client: Client{"anna", "mailer"}}}
	for _, monitors := range []bool{false, true} {
		d := &diagnosis{survey: &survey{nodes: []*nodeState{n, n}}, viewer: Viewer{Monitors: monitors}}
		d.hazards()
		if len(d.findings) != 1 || strings.Contains(d.findings[0].Reason, "anna") != monitors {
			t.Errorf("monitors is %t, and the findings are %+v", monitors, d.findings)
		}
	}
}
