package pgfront_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/query/pgerror"
)

// A session that claims a stream for each job must not keep the claims of dropped ones, however those have ended. It must
// keep a lost claim of a stream that exists, to report the loss.
func TestDroppedClaimsAreForgotten(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		worker, other := s.connect(0), s.connect(1)
		for _, name := range []string{"own", "theirs", "fenced", "lost", "kept"} {
			exec(t, worker, "CREATE STREAM "+name, "CLAIM STREAM "+name, fmt.Sprintf("INSERT INTO %s VALUES ('x')", name))
		}
		exec(t, worker, "CREATE CONSUMER c ON own", "CLAIM CONSUMER c", "DROP STREAM own CASCADE")
		exec(t, other, "CLAIM STREAM fenced FORCE", "CLAIM STREAM lost FORCE", "DROP STREAM fenced", "DROP STREAM theirs FORCE")
		<-time.After(time.Second)
		exec(t, worker, "INSERT INTO kept VALUES ('y')", "RENEW STREAM kept")
		if n := s.servers[0].Claims(); n != 2 {
			t.Errorf("the session has %d claims, want those of lost and kept", n)
		}
		refused(t, worker, "INSERT INTO fenced VALUES ('y')", "42P01")
		refused(t, worker, "INSERT INTO lost VALUES ('y')", pgerror.Fenced)
		refused(t, worker, "INSERT INTO lost VALUES ('y')", "55000")
	})
}
