package rig

import (
	"fmt"
	"time"
)

// OffsetClocks returns a patch of cmd/walle that sets the clock of each named node ahead. A patch is needed because all
// processes of one machine share the time of day.
func OffsetClocks(ahead map[string]time.Duration) *Patch {
	micros := make(map[string]int64)
	for name, by := range ahead {
		micros[name] = by.Microseconds()
	}
	return &Patch{File: "server/clock.go", Edits: map[string]string{
		"Machine: machine,": fmt.Sprintf("Machine: offsetClock{machine, %#v[s.self.Name]},", micros),
		"func (k *clockKeeper) close()": `type offsetClock struct { node.Clock; ahead int64 }
			func (c offsetClock) Wall() int64 { return c.Clock.Wall() + c.ahead }
			func (k *clockKeeper) Correct(int64) int64 { return k.Wall() }
			func (k *clockKeeper) close()`,
	}}
}
