package archive

import (
	"testing"
	"testing/quick"

	"github.com/walle-log/walle/replication"
)

// A wrong chain at the end of an abandoned range would stop archiving and backups behind it.
func TestChainBefore(t *testing.T) {
	undoes := func(c replication.Chain, s replication.Sum) bool {
		return chainBefore(&replication.Entry{Sum: s, Chain: c.Next(s)}) == c
	}
	if err := quick.Check(undoes, nil); err != nil {
		t.Error(err)
	}
}
