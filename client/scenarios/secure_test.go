package scenarios

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

const (
	mayRead   = "GRANT SELECT ON @s TO @r"
	mayAppend = "GRANT INSERT, SELECT ON @s TO @r"
	mayWork   = "GRANT USAGE ON CONSUMER @c TO @r"
	oneRow    = "INSERT INTO @s VALUES ('a', 1)"
)

// secureVerbs has what each verb of the adapters needs, with just the privileges that the manual names for it.
var secureVerbs = map[string]struct {
	setup []string // @r is the role
	play  func(*scene)
}{
	"publish": {[]string{unique, mayAppend}, func(s *scene) {
		p := s.start("publish")
		p.ask("a 1", "published 1")
		p.ask("a 1 idempotent", "published 1")
	}},
	"lead": {[]string{owned, mayAppend}, func(s *scene) {
		p := s.start("lead", "60000")
		p.expect("leading 0")
		p.ask("a 1", "appended 1")
		p.stop()
	}},
	"follow": {[]string{shared, oneRow, mayRead}, func(s *scene) {
		s.start("follow").expect("entry 1 a 1")
		s.besideSecond(0).start("follow").expect("entry 1 a 1")
	}},
	"key": {[]string{owned + " WITH (writers = 'any', key = 'n')", "INSERT INTO @s (k, n) VALUES ('a', 1)", mayRead},
		func(s *scene) { s.start("key", "1").expect("entry 1 a 1") }},
	"observe": {[]string{owned, mayRead}, func(s *scene) { s.start("observe").expect("nobody") }},
	"consume": {[]string{shared, oneRow, "CREATE CONSUMER @c ON @s", mayRead, mayWork}, func(s *scene) {
		s.start("consume")
		s.await(position, "1")
	}},
	"work": {[]string{shared, oneRow, workers, mayRead, mayWork}, func(s *scene) {
		s.start("work")
		s.await(position, "1")
	}},
	"queue": {[]string{shared, oneRow, workers, mayRead, "ALTER CONSUMER @c OWNER TO @r"}, func(s *scene) {
		p := s.start("queue")
		p.ask("pause", "changed 0")
		p.ask("cancel 1", "changed 1")
	}},
}

// TestSecure_Slow fails if a client cannot log in with a certificate alone or with a password alone, or needs a
// privilege that the manual does not name.
func TestSecure_Slow(t *testing.T) {
	longtest.Slow(t)
	clients := map[string]string{"go": packages(t), "python": packages(t), "python asyncio": newestPython(t),
		"typescript": packages(t)}
	t.Parallel()
	walle, dir := cmp.Or(os.Getenv("WALLE_PROGRAM"), "walle"), filepath.Join(t.TempDir(), "certs")
	cluster, err := sqltests.StartSecureCluster(t.Context(), walle, t.TempDir(), dir, 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cluster.Close() })
	hosts := strings.Join([]string{cluster.Addr(1), cluster.Addr(2), cluster.Addr(3)}, ",")
	roles := 0
	for client, installation := range clients {
		for verb, use := range secureVerbs {
			if client == "python asyncio" && !slices.Contains([]string{"publish", "lead", "follow", "work"}, verb) {
				continue // its adapter has no others
			}
			for _, proof := range []string{"certificate", "password"} {
				roles++
				role := fmt.Sprint("role", roles)
				t.Run(client+"/"+verb+"/"+proof, func(t *testing.T) {
					s := &scene{T: t, url: cluster.DSN(1), language: strings.Fields(client)[0], packages: installation,
						stream: role, network: new(network)}
					s.sql("CREATE USER " + role)
					for _, statement := range use.setup {
						s.sql(strings.ReplaceAll(statement, "@r", role))
					}
					user, files := role+":secret", "sslrootcert="+filepath.Join(dir, "ca.crt")
					if proof == "password" {
						s.sql("ALTER ROLE " + role + " PASSWORD 'secret'")
					} else {
						s.must(exec.Command(walle, "cert", "user", role, "--dir", dir).Run())
						user = role
						files += fmt.Sprintf("&sslcert=%s.crt&sslkey=%[1]s.key", filepath.Join(dir, "user."+role))
					}
					s.network.url = "postgres://" + user + "@" + hosts + "/walle?sslmode=verify-full&" + files
					use.play(s)
				})
			}
		}
	}
}
