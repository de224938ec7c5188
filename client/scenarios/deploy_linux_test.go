package scenarios

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/longtest"
)

// TestDeployments_Slow deploys examples/orders three times while orders keep coming, and rolls the last deployment back.
// It fails if the relay stops, or if a mail is skipped or sent again.
func TestDeployments_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	d := newDeployment(startShop(t))
	d.edit(streamsFile, "timeout = '5s'", "timeout = '30s'") // a pause of a busy machine must not repeat a job
	d.define()
	sent := d.watchMails()
	stopOrders := d.keepOrdering()

	t.Log("a new column, with workers that look at it")
	d.edit(streamsFile, "remind_at timestamptz", "remind_at timestamptz, event text")
	d.edit(tablesFile, "CREATE OR REPLACE FUNCTION", "ALTER TABLE outbox ADD IF NOT EXISTS event text;\nCREATE OR REPLACE FUNCTION")
	d.edit(tablesFile, "NEW.remind_at)", "NEW.remind_at, 'placed')")
	shipper := strings.ReplaceAll(d.read(reminderFile), "reminder", "shipment")
	d.edit(mailerFile, "const id =", `if ((order.event ?? "placed") !== "placed") return; const id =`)
	d.edit(reminderFile, "    key =", "    if order['event'] not in (None, 'placed'):\n        return\n    key =")
	d.deploy()

	t.Log("a new kind of event, with a consumer and a worker of its own")
	d.write(streamsFile, d.read(streamsFile)+
		"CREATE OR ALTER CONSUMER shipments ON orders WITH (readers = 'any', retry_for = '1d', timeout = '30s') WHERE event = 'shipped';\n")
	d.edit(tablesFile, "RETURN NULL;", `INSERT INTO outbox (order_id, email, item, event) VALUES (NEW.id, NEW.email, NEW.item, 'shipped');
		INSERT INTO shipped VALUES (NEW.id); RETURN NULL;`)
	d.write(tablesFile, "CREATE TABLE IF NOT EXISTS shipped (id uuid);\n"+d.read(tablesFile))
	d.write("source/shipper.py", shipper)
	d.workers["source/shipper.py"] = func() {}
	d.deploy()

	t.Log("a changed option, and its rollback")
	const retryDays = "SELECT retry_for_ms / 86400000 FROM walle.consumers"
	previous := d.read(streamsFile)
	d.edit(streamsFile, "retry_for = '1d'", "retry_for = '3d'")
	d.deploy()
	d.await(retryDays, "3 3 3")
	d.write(streamsFile, previous)
	d.deploy()
	d.await(retryDays, "1 1 1")

	stopOrders()
	due := strings.Fields(d.psql("-c",
		"SELECT unnest(ARRAY['receipt-', 'reminder-']) || id FROM orders UNION ALL SELECT 'shipment-' || id FROM shipped"))
	d.await("SELECT count(*), count(DISTINCT kind) FROM mails", fmt.Sprint(len(due), 3))
	d.await("SELECT sum(lag), sum(parked) FROM walle.consumers", "0 0")
	d.await("SELECT DISTINCT coalesce(event, 'none') FROM orders ORDER BY 1", "none placed shipped")
	d.must(syscall.Kill(d.pid("relay"), 0)) // nothing would have restarted it
	times := sent()
	for _, mail := range due {
		if n := times[mail+".eml"]; n != 1 {
			t.Errorf("%s was sent %d times", mail, n)
		}
	}
	if len(times) != len(due) {
		t.Errorf("%d mails were sent, want %d", len(times), len(due))
	}
	t.Log(len(due), "mails")
}

const (
	streamsFile  = "source/streams.sql"
	tablesFile   = "source/tables.sql"
	reminderFile = "source/reminder.py"
	mailerFile   = "app/dist/mailer.js"
)

// A deployment changes the files of a running shop, and rolls them out.
type deployment struct {
	*shop
	workers map[string]func() // stops the running instance of each program
}

func newDeployment(s *shop) *deployment {
	d := &deployment{shop: s}
	d.workers = map[string]func(){mailerFile: func() { d.end("mailer") }, reminderFile: func() { d.end("reminder") }}
	return d
}

func (d *deployment) read(file string) string {
	text, err := os.ReadFile(filepath.Join(d.data, file))
	d.must(err)
	return string(text)
}

func (d *deployment) write(file, text string) {
	d.must(os.WriteFile(filepath.Join(d.data, file), []byte(text), 0o644))
}

func (d *deployment) edit(file, before, after string) {
	d.Helper()
	if !strings.Contains(d.read(file), before) {
		d.Fatalf("%s no longer has %q", file, before)
	}
	d.write(file, strings.ReplaceAll(d.read(file), before, after))
}

func (d *deployment) pid(name string) int {
	return int(number(strings.TrimSpace(d.read(name + ".pid"))))
}

// end stops a process that the example has started.
func (d *deployment) end(name string) {
	d.must(syscall.Kill(d.pid(name), syscall.SIGTERM))
	d.until(func() error {
		if syscall.Kill(d.pid(name), 0) == nil {
			return fmt.Errorf("the %s is still running", name)
		}
		return nil
	})
}

func (d *deployment) prepare(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = d.data, append(os.Environ(), "CLUSTER_URL="+d.url, "PYTHONPATH=app/python")
	return cmd
}

func (d *deployment) run(program string, args ...string) string {
	d.Helper()
	out, err := d.prepare(program, args...).CombinedOutput()
	if err != nil {
		d.Fatalf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

func (d *deployment) define() { d.run("./walle", "sql", "--dsn", d.url, "-f", streamsFile) }

func (d *deployment) psql(args ...string) string {
	first := number(d.page[strings.LastIndex(d.page, ":")+1:])
	database := fmt.Sprintf("host=127.0.0.1,127.0.0.1 port=%d,%d user=postgres target_session_attrs=read-write password=%s",
		first+7, first+8, d.read("password"))
	return d.run("psql", append(args, "-XAt", "-v", "ON_ERROR_STOP=1", database)...)
}

// deploy changes the streams, then the tables, then the workers. Orders have to flow after each step.
func (d *deployment) deploy() {
	d.define()
	d.awaitFlow()
	d.psql("-f", tablesFile)
	d.awaitFlow()
	for file, stop := range maps.Clone(d.workers) {
		interpreter := map[string]string{".js": "node", ".py": filepath.Join(packages(d.T), "python3")}[filepath.Ext(file)]
		p := d.launch(d.prepare(interpreter, file))
		stop()
		d.workers[file] = func() {
			d.must(p.Signal(syscall.SIGTERM))
			p.exits(0)
		}
	}
	d.awaitFlow()
	mailed := d.sql("SELECT max(entry_id) FROM mails")
	d.await("SELECT count(DISTINCT kind) FROM mails WHERE entry_id > "+mailed, fmt.Sprint(len(d.workers)))
}

// awaitFlow waits for the receipt of an order that is placed from now on.
func (d *deployment) awaitFlow() {
	d.Helper()
	d.order(1)
	d.await(fmt.Sprintf("SELECT count(*) FROM mails WHERE kind = 'receipt' AND order_id = '%032d'", d.orders), "1")
}

// keepOrdering places orders at a steady rate, but no more than the queue of watchMails can record. Their outcome does
// not matter: PostgreSQL tells which orders exist.
func (d *deployment) keepOrdering() (stop func()) {
	ctx, cancel := context.WithCancel(d.Context())
	var ordering sync.WaitGroup
	ordering.Go(func() {
		for n, tick := 0, time.Tick(time.Second/longtest.Or[time.Duration](10, 100)); ctx.Err() == nil && n < 2500; n++ {
			body := fmt.Sprintf(`{"id": "f%031d", "email": "anna@example.com", "item": "pears"}`, n)
			if response, err := (&http.Client{Timeout: patience}).Post(d.page+"/orders", "application/json", strings.NewReader(body)); err == nil {
				response.Body.Close()
			}
			<-tick
		}
	})
	stop = func() {
		cancel()
		ordering.Wait()
	}
	d.Cleanup(stop)
	return stop
}

// watchMails counts how often each mail is written. The files would not show that, since a repeated mail replaces the
// first. The kernel merges equal events that follow each other, so it is also asked for the openings between them.
func (d *deployment) watchMails() (counts func() map[string]int) {
	watcher, err := syscall.InotifyInit1(syscall.IN_NONBLOCK | syscall.IN_CLOEXEC)
	d.must(err)
	d.Cleanup(func() { syscall.Close(watcher) })
	_, err = syscall.InotifyAddWatch(watcher, filepath.Join(d.data, "mail"), syscall.IN_OPEN|syscall.IN_CLOSE_WRITE)
	d.must(err)
	return func() map[string]int {
		buffer, times := make([]byte, 4<<20), map[string]int{}
		size, err := syscall.Read(watcher, buffer)
		d.must(err)
		for events := buffer[:size]; len(events) > 0; { // watch 4 | mask 4 | cookie 4 | length 4 | name
			end := syscall.SizeofInotifyEvent + binary.NativeEndian.Uint32(events[12:])
			if binary.NativeEndian.Uint32(events[4:]) == syscall.IN_CLOSE_WRITE {
				times[strings.TrimRight(string(events[syscall.SizeofInotifyEvent:end]), "\x00")]++
			}
			events = events[end:]
		}
		return times
	}
}
