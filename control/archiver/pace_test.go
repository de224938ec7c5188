package archiver

import (
	"testing"
	"testing/synctest"
	"time"
)

// A role gets its burst, and then one small write in each period. That costs other payers nothing.
func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, role, writes := New(Config{}).pace, payer{role: 7}, 0
		for end := time.Now().Add(time.Minute); time.Now().Before(end); <-time.After(10 * time.Millisecond) {
			if p.allows(role) {
				p.charge(role)
				writes++
			}
		}
		if writes != roleBurst+5 || !p.allows(payer{role: 8}) {
			t.Errorf("%d writes in a minute", writes)
		}
		for range 1000 {
			p.charge(role)
		}
		<-time.After(3 * time.Minute)
		if !p.allows(role) {
			t.Error("overdue writes hold the role back for long")
		}
	})
}
