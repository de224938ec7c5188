package scenarios

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestJavaLeader_Slow fails if examples/java loses or repeats a payment, or if two of its instances answer at once, while
// appends lose their answers, and while leaders and their nodes are killed and frozen.
func TestJavaLeader_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	b, cluster := newJavaBank(t)
	first := b.openJava()
	uncovered := b.fund()

	t.Log("the leader resolves unknown outcomes, so its client need not repeat the request")
	for _, l := range []*loss{{"unsent", nil}, {"unanswered", func() {}}} {
		first.network.loss.Store(l)
		p := payment{l.marker, 1, "anna", l.marker, 3}
		status, _ := first.request(p, patience)
		b.record(p, status, http.StatusOK)
		first.expect("connecting again after 08006")
		b.onlyLeader()
	}

	t.Log("a standby keeps its connection through waits that outlast socketTimeout")
	standby := b.openJava()
	b.awaitAnswers(standby, 8) // those of the login
	reconnects := strings.Count(standby.output(), "connecting again")
	b.awaitAnswers(standby, 6) // a read and a CLAIM in each round
	standby.said("connecting again", reconnects)

	t.Log("the leader loses its network")
	cutOff := b.onlyLeader()
	b.during(func() { cutOff.network.silent.Store(true) })
	b.during(func() {})
	b.refuses(cutOff)
	cutOff.network.silent.Store(false)

	t.Log("the leader dies after an append, and before the answer")
	dying := b.leader()
	dying.network.loss.Store(&loss{"teller0", dying.Kill})
	b.payUntil(dying.hasEnded)
	b.openJava()

	t.Log("the leader's node freezes, and then the leader's node dies")
	for _, fault := range []func(string) error{cluster.Freeze, cluster.Kill} {
		node := b.sql("SELECT node FROM walle.writers WHERE stream = 'payments'")
		b.during(func() { b.must(fault(node)) })
		b.during(func() {})
		b.must(cluster.Restart(node))
		b.onlyLeader()
	}

	t.Log("the leader is frozen, and wakes up with old balances")
	frozen := b.leader()
	b.during(func() { b.must(frozen.Signal(syscall.SIGSTOP)) })
	b.during(func() {})
	b.must(frozen.Signal(syscall.SIGCONT))
	b.refuses(frozen)

	t.Log("the leader hands over, and a new instance replays the whole stream")
	frozen.Kill()
	last := b.onlyLeader()
	b.must(last.Signal(syscall.SIGTERM))
	last.exits(128 + int(syscall.SIGTERM))
	last = b.openJava()
	b.submit(uncovered, http.StatusPaymentRequired)
	entries := 4 + b.rounds*tellers // early, funds, unsent and unanswered come before the rounds
	b.await("SELECT count(*), count(DISTINCT client || ' ' || number) FROM payments", fmt.Sprint(entries, entries))

	t.Log("an instance refuses a stream that was trimmed")
	last.Kill()
	b.sql("SET walle_client.service = 'payments'", "TRIM STREAM payments TO 2")
	b.openJava().exits(1)
}

const jdbcDriver = "/usr/share/java/postgresql.jar" // Debian's libpostgresql-jdbc-java

// newJavaBank returns a bank that does not need the packages for Python and TypeScript.
func newJavaBank(t *testing.T) (*bank, *clienttest.Cluster) {
	installed.Program(t, "javac") // java runs a source file only where there is a compiler
	_, err := os.Stat(jdbcDriver)
	installed.Need(t, err)
	cluster := clienttest.Start(t)
	s := &scene{T: t, url: cluster.URL() + "&connect_timeout=2"}
	return &bank{scene: s, want: map[string]int{}}, cluster
}

// openJava starts an instance on a network of its own, with the parameters of the guide's URL. The example's default
// URL must have them too.
func (b *bank) openJava() *instance {
	const example = "../../examples/java/Leader.java"
	page, err := os.ReadFile("../../docs/guide/leader.md")
	b.must(err)
	source, err := os.ReadFile(example)
	b.must(err)
	given := regexp.MustCompile(`jdbc:postgresql://\S+(\?\S+)&user=app`).FindSubmatch(page)
	if given == nil || !strings.Contains(string(source), string(given[1])) {
		b.Fatalf("the example lacks the parameters of the guide's URL %q", given)
	}
	b.network = b.proxy()
	hosts := regexp.MustCompile(`@(.*)/`).FindStringSubmatch(b.network.url)[1]
	cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", jdbcDriver, example, "0")
	// Without sslmode, the driver's timeout for the TLS handshake would do the work of socketTimeout.
	cmd.Env = append(os.Environ(), fmt.Sprintf("CLUSTER_URL=jdbc:postgresql://%s/walle%s&user=walle&sslmode=disable", hosts, given[1]))
	return b.add(cmd, func(p payment) string {
		return fmt.Sprintf("client=%s&number=%d&from=%s&to=%s&cents=%d", p.Client, p.Number, p.From, p.To, p.Cents)
	})
}

// onlyLeader is like leader, and also fails if another instance serves.
func (b *bank) onlyLeader() *instance {
	b.Helper()
	leader := b.leader()
	for _, other := range b.instances {
		if other != leader && !other.hasEnded() {
			b.refuses(other)
		}
	}
	return leader
}

// awaitAnswers waits until the nodes have sent the instance so many further answers.
func (b *bank) awaitAnswers(i *instance, count int64) {
	b.Helper()
	want := i.network.trips.Load() + count
	b.until(func() error {
		if got := i.network.trips.Load(); got < want {
			return fmt.Errorf("the instance has had %d answers, want %d", got, want)
		}
		return nil
	})
}
