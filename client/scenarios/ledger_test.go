package scenarios

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

// TestLedger_Slow fails if examples/ledger loses or repeats an acknowledged payment, or shows outdated balances, while
// leaders are killed and paused, a node is killed, and trims overtake a standby.
func TestLedger_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	cluster := clienttest.Start(t)
	b := &bank{scene: newScene(t, cluster.URL(), "python", "ledger"), want: map[string]int{}}
	b.open()
	b.open()

	uncovered := b.fund()

	// The proxy withholds the answer to the INSERT that has the marker, so the leader never learns that it has succeeded.
	for _, marker := range []string{`"cents"`, `"balances"`} {
		t.Log("the leader dies after it has appended", marker)
		leader := b.leader()
		b.network.loss.Store(&loss{marker, leader.Kill})
		b.payUntil(leader.hasEnded)
		b.open()
	}

	t.Log("the leader's node dies")
	node := b.sql("SELECT node FROM walle.writers WHERE stream = 'ledger'")
	b.during(func() { b.must(cluster.Kill(node)) })

	t.Log("the leader is paused, and trims overtake it")
	paused := b.leader()
	b.during(func() { b.must(paused.Signal(syscall.SIGSTOP)) })
	for range 3 { // the first rounds may still reach its socket
		b.outrun()
	}
	b.must(paused.Signal(syscall.SIGCONT))
	b.refuses(paused)
	paused.expect("overtaken by a trim")
	for _, other := range b.instances {
		if other != paused {
			other.Kill()
		}
	}
	b.leader()

	t.Log("no instance is left, and a new one has only the trimmed stream")
	paused.Kill()
	b.open()
	b.submit(uncovered, http.StatusPaymentRequired)
	last := b.leader()
	b.must(last.Signal(syscall.SIGTERM))
	last.exits(0)

	t.Log("an instance refuses a stream that has lost its snapshot")
	const join = "SET walle_client.service = 'ledger'"
	if service := b.sql("SELECT service FROM walle.streams WHERE name = 'ledger'"); service != "ledger" {
		t.Errorf("the stream belongs to the service %q", service)
	}
	b.sql(join, "TRIM STREAM ledger TO "+b.sql(join, "CLAIM STREAM ledger", "INSERT INTO ledger (payment) VALUES ('{}') RETURNING entry_id"))
	b.open().exits(1)
	t.Log(b.rounds*tellers, "payments")
}

// TestLedgerPage_Slow fails unless the statements of the example's page work, and leave a stream that the example can read.
func TestLedgerPage_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	b := &bank{scene: newScene(t, clienttest.Start(t).URL(), "python", "ledger"), want: map[string]int{"bank": -500, "anna": 500}}
	page, err := os.ReadFile("../../docs/guide/state-in-memory.md")
	b.must(err)
	var statements []string
	for _, block := range regexp.MustCompile("(?s)```sql\n(.*?);\n```").FindAllStringSubmatch(string(page), -1) {
		statements = append(statements, strings.Split(block[1], ";\n")...)
	}
	b.sql(statements...)
	b.await("SELECT entry_id FROM ledger", "2")
	b.open()
	if _, status, answer := b.ask(payment{"shop", 1, "bank", "anna", 500}); status != http.StatusOK {
		t.Fatalf("the repeated payment gets %d %s", status, answer)
	}
	b.leader()
}

const tellers = 4 // clients that pay at the same time

type payment struct {
	Client string `json:"client"`
	Number int    `json:"number"`
	From   string `json:"from"`
	To     string `json:"to"`
	Cents  int    `json:"cents"`
}

// A bank runs instances of the ledger, and adds up the payments that they have acknowledged.
type bank struct {
	*scene
	instances []*instance
	want      map[string]int
	rounds    int
}

type instance struct {
	*program
	url     string
	network *network
	encode  func(payment) string
}

func (b *bank) open() *instance {
	source, err := filepath.Abs("../../examples/ledger/ledger.py")
	b.must(err)
	cmd := b.command(filepath.Join(b.packages, "python3"), source, "0")
	cmd.Env = append(cmd.Env, "CLUSTER_URL="+b.network.url, "SNAPSHOT_EVERY=10")
	return b.add(cmd, func(p payment) string {
		text, _ := json.Marshal(p) // a payment has only strings and numbers
		return string(text)
	})
}

// add starts an instance, which takes payments in the format of encode.
func (b *bank) add(cmd *exec.Cmd, encode func(payment) string) *instance {
	p := b.launch(cmd)
	i := &instance{p, "http://127.0.0.1:" + p.expect("listening on port")[0], b.network, encode}
	b.instances = append(b.instances, i)
	return i
}

func (i *instance) hasEnded() bool {
	select {
	case <-i.Done():
		return true
	default:
		return false
	}
}

// request posts the body, or without one asks for the balances. The status is 0 if there is no answer.
func (i *instance) request(body any, timeout time.Duration) (status int, answer []byte) {
	if i.hasEnded() {
		return 0, nil // its port may belong to another program by now
	}
	client := &http.Client{Timeout: timeout}
	var response *http.Response
	var err error
	if body == nil {
		response, err = client.Get(i.url)
	} else {
		response, err = client.Post(i.url, "text/plain", strings.NewReader(i.encode(body.(payment))))
	}
	if err != nil {
		return 0, nil
	}
	defer response.Body.Close()
	if answer, err = io.ReadAll(response.Body); err != nil || len(answer) == 0 {
		return 0, nil
	}
	return response.StatusCode, answer
}

// ask repeats a request on all instances, the newest first, until one decides it or patience ends.
func (b *bank) ask(body any) (leader *instance, status int, answer []byte) {
	for deadline, tick := time.Now().Add(patience), time.Tick(100*time.Millisecond); time.Now().Before(deadline); <-tick {
		for _, i := range slices.Backward(b.instances) {
			if status, answer = i.request(body, 2*time.Second); status != 0 && status != http.StatusServiceUnavailable {
				return i, status, answer
			}
		}
	}
	return nil, status, answer
}

// leader returns the instance that shows the balances, and fails unless they are the expected ones.
func (b *bank) leader() *instance {
	b.Helper()
	leader, status, answer := b.ask(nil)
	var got map[string]int
	if err := json.Unmarshal(answer, &got); err != nil || !maps.Equal(got, b.want) {
		b.Fatalf("the balances are %d %s, want %v", status, answer, b.want)
	}
	return leader
}

// refuses fails unless the instance neither shows balances nor takes a payment.
func (b *bank) refuses(i *instance) {
	b.Helper()
	for _, body := range []any{nil, payment{"stale", 1, "bank", "stale", 1}} {
		if status, answer := i.request(body, patience); status != http.StatusServiceUnavailable {
			b.Fatalf("an instance that does not lead answers %v with %d %s", body, status, answer)
		}
	}
}

// fund gives anna the money for the tellers, and fails unless a repeated request gets its first answer. It returns a
// payment that was refused.
func (b *bank) fund() payment {
	uncovered := payment{"early", 1, "anna", "ben", 5}
	b.submit(uncovered, http.StatusPaymentRequired)
	b.submit(payment{"funds", 1, "bank", "anna", 1e9}, http.StatusOK)
	b.submit(payment{"funds", 1, "bank", "anna", 7}, http.StatusConflict)
	b.submit(payment{"funds", 2, "ben", "anna", -7}, http.StatusBadRequest)
	b.submit(uncovered, http.StatusPaymentRequired)
	return uncovered
}

func (b *bank) submit(p payment, want int) {
	b.Helper()
	_, status, _ := b.ask(p)
	b.record(p, status, want)
	b.leader()
}

func (b *bank) record(p payment, status, want int) {
	b.Helper()
	if status != want {
		b.Fatalf("%v has the status %d, want %d", p, status, want)
	}
	if status == http.StatusOK {
		b.want[p.From] -= p.Cents
		b.want[p.To] += p.Cents
	}
}

// during lets each teller make one payment while the fault strikes, and then checks the balances. The amounts differ,
// so a lost payment cannot hide a repeated one.
func (b *bank) during(fault func()) {
	b.Helper()
	b.rounds++
	var payments [tellers]payment
	var statuses [tellers]int
	var paying sync.WaitGroup
	for i := range tellers {
		payments[i] = payment{fmt.Sprint("teller", i), b.rounds, "anna", fmt.Sprint("shop", i), b.rounds*tellers + i}
		paying.Go(func() { _, statuses[i], _ = b.ask(payments[i]) })
	}
	fault()
	paying.Wait()
	for i, p := range payments {
		b.record(p, statuses[i], http.StatusOK)
	}
	b.leader()
}

func (b *bank) payUntil(done func() bool) {
	b.Helper()
	b.until(func() error {
		b.during(func() {})
		if !done() {
			return fmt.Errorf("the awaited event has not come in %d rounds of payments", b.rounds)
		}
		return nil
	})
}

// outrun pays until all present entries are trimmed.
func (b *bank) outrun() {
	b.Helper()
	trimmed := "SELECT min(entry_id) > " + b.sql("SELECT max(entry_id) FROM ledger") + " FROM ledger"
	b.payUntil(func() bool { return b.sql(trimmed) == "t" })
}
