package settings

import (
	"slices"
	"strings"
	"testing"
)

// partitioned is an Owner whose node can be cut off.
type partitioned struct {
	reports
	isCutOff bool
}

func (p *partitioned) IsCutOff() bool { return p.isCutOff }

// A session must seem read-only only while its node has been cut off since the login, and only by asking.
func TestCutOff(t *testing.T) {
	for name, c := range map[string]struct {
		timeout      string
		atLogin, now bool
		shown, told  string
	}{
		"a new session":       {"10s", true, true, "on", ""},
		"an older session":    {"10s", false, true, "off", "in_hot_standby=off"},
		"after the partition": {"10s", true, false, "off", "in_hot_standby=off"},
		"without a timeout":   {"0", true, true, "off", "in_hot_standby=off"},
	} {
		owner := &partitioned{isCutOff: c.atLogin}
		s := NewSession(NewTable(Node{}), owner, "anna")
		if err := s.Request("append_timeout", c.timeout); err != nil {
			t.Fatal(err)
		}
		s.Apply()
		s.ReportAll()
		owner.isCutOff = c.now
		shown := s.Get("transaction_read_only")
		s.EndTransaction(false)
		told := slices.DeleteFunc(owner.told, func(report string) bool { return !strings.HasPrefix(report, inHotStandby) })
		if shown != c.shown || strings.Join(told, " ") != c.told {
			t.Errorf("%s: SHOW says %s, and the client is told %q", name, shown, told)
		}
	}
}
