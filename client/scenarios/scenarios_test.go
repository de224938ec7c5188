package scenarios

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

const (
	owned   = "CREATE STREAM @s (k text, n bigint)"
	shared  = owned + " WITH (writers = 'any')"
	unique  = "CREATE STREAM @s (k text PRIMARY KEY, n bigint) WITH (writers = 'any')"
	workers = "CREATE CONSUMER @c ON @s WITH (readers = 'any', max_attempts = 2, retry_delay = '1ms')"

	keys     = "SELECT k FROM @s ORDER BY entry_id"
	position = "SELECT entry_id FROM walle.consumers WHERE name = '@c'"
)

var scenarios = map[string]func(*scene){
	"publish repeats exactly": func(s *scene) {
		s.sql(unique)
		p := s.start("publish")
		s.network.loss.Store(&loss{"answer-lost", func() {}})
		p.ask("answer-lost 1", "published 1")
		s.network.loss.Store(&loss{marker: "request-lost"})
		p.ask("request-lost 2", "published 2")
		p.ask("answer-lost 1", "error Conflict")
		p.ask("answer-lost 1 idempotent", "published 1")
		p.ask("answer-lost 9 idempotent", "error Conflict")
		s.await(keys, "answer-lost request-lost")
	},
	"a table is a shared stream": func(s *scene) {
		s.sql("CREATE TABLE @s (k text PRIMARY KEY, n bigint CHECK (n > 0))", workers)
		p, f, w := s.start("publish"), s.start("follow"), s.start("work")
		s.network.loss.Store(&loss{"answer-lost", func() {}})
		p.ask("answer-lost 1", "published 1")
		p.ask("answer-lost 9 idempotent", "error Conflict")
		p.ask("negative -1", "error 23514")
		f.expect("entry 1 answer-lost 1")
		w.expect("job answer-lost 1 1")
	},
	"a table keeps its own version": func(s *scene) {
		s.sql("CREATE TABLE @s (k text PRIMARY KEY, n bigint, version int DEFAULT 7)")
		s.start("publish").ask("a 1", "published 1")
		s.await("SELECT version FROM @s", "7")
	},
	"a table gets its own version": func(s *scene) {
		s.sql("CREATE TABLE @s (k text PRIMARY KEY, n bigint)", workers)
		p, f, w := s.start("publish"), s.start("follow"), s.start("work")
		for i, k := range []string{"a", "b", "c"} {
			p.ask(k+" 1", fmt.Sprint("published ", i+1))
			f.expect(fmt.Sprintf("entry %d %s 1", i+1, k))
			w.expect("job " + k + " 1")
			w.expect("finished " + k)
			s.sql("ALTER TABLE @s ADD IF NOT EXISTS version bigint DEFAULT 7")
		}
		s.await("SELECT string_agg(version::text, ' ') FROM @s", "7 7 7")
	},
	"publish never doubles a generated key": func(s *scene) {
		s.sql("CREATE TABLE @s (k text, n bigint, id serial PRIMARY KEY, at timestamptz DEFAULT now())")
		p := s.start("publish")
		s.network.loss.Store(&loss{"answer-lost", func() {}})
		p.ask("answer-lost 1", "error UnknownOutcome")
		p.ask("next 2", "published 2")
	},
	"publish never doubles": func(s *scene) {
		p := s.start("publish")
		p.ask("early 0", "error 42P01")
		s.sql(shared)
		s.network.loss.Store(&loss{"answer-lost", func() {}})
		p.ask("answer-lost 1", "error UnknownOutcome")
		p.ask("next 2", "published 2")
		s.sql("DROP STREAM @s", unique)
		p.ask("keyed 3 idempotent", "published 1")
	},
	"publish repeats in no other stream": func(s *scene) {
		s.sql(unique)
		p := s.start("publish")
		s.network.loss.Store(&loss{"answer-lost", func() {
			if _, err := s.try("ALTER STREAM @s RENAME TO @t", unique); err != nil {
				s.Error(err)
			}
		}})
		p.ask("answer-lost 1", "error UnknownOutcome")
		p.ask("next 2", "published 1")
	},
	"follow resumes or says why not": func(s *scene) {
		s.sql(shared, "INSERT INTO @s VALUES ('a', 1), ('b', 2), ('c', 3)")
		inGo := *s
		inGo.language = "go" // positions are the same in all languages
		at := inGo.start("follow").expect("entry 1 a 1")
		f := s.start("follow", "1", at[0], at[1])
		f.expect("entry 3 c")
		f.said("entry", 2)
		s.start("follow", "1", at[0]+"0", at[1]).expect("error Diverged")
		s.sql("TRIM STREAM @s TO 3")
		s.start("follow", "1", at[0], at[1]).expect("error Trimmed")
		s.must(f.Freeze())
		s.sql("DROP STREAM @s", shared, "INSERT INTO @s SELECT 'other', generate_series(1, 5)")
		s.must(f.Signal(syscall.SIGCONT))
		f.expect("error Diverged")
		f.said("entry", 2)
	},
	"columns change": func(s *scene) {
		s.sql("CREATE STREAM @s (k text, n int, old text) WITH (writers = 'any')", workers)
		p, f, w := s.start("publish"), s.start("follow"), s.start("work")
		for i := 1; i <= 8; i++ { // drivers prepare a statement that is frequent
			p.ask("a 0", "published")
			f.expect("entry")
			w.expect("job")
		}
		s.sql("ALTER STREAM @s DROP old, ADD receipt text, ADD attempt int, ALTER n TYPE bigint")
		p.ask("park 5000000000", "published 9")
		f.expect("entry 9 park 5000000000")
		w.expect("job park 1 9")
		f.stop()
	},
	"ids have 64 bits": func(s *scene) {
		s.restoreAfter(1 << 60)
		s.sql(workers)
		l := s.start("lead", "60000")
		l.expect("leading 1152921504606846976")
		l.ask("park 9223372036854775807", "appended 1152921504606846977")
		s.start("follow").expect("entry 1152921504606846977 park 9223372036854775807")
		s.start("work").expect("job park 1 1152921504606846977")
	},
	"lead moves and hands over": func(s *scene) {
		s.sql(owned)
		first := s.start("lead", "3600000")
		term := first.expect("leading 0")[0]
		second := s.start("lead", "3600000")
		s.network.loss.Store(&loss{"answer-lost", func() {}})
		first.ask("answer-lost 1", "appended 1")
		s.network.loss.Store(&loss{marker: "request-lost"})
		first.ask("request-lost 2", "appended 2")
		second.said("leading", 0)
		first.stop()
		first.said("leading", 1)
		if next := second.expect("leading 2")[0]; number(next) <= number(term) {
			s.Errorf("term %s follows term %s", next, term)
		}
		s.await(keys, "answer-lost request-lost")
	},
	"lead makes no risky move": func(s *scene) {
		s.sql(owned)
		l := s.start("lead", "16000") // a move would fit, but the lease has fewer than twenty steps
		l.expect("leading 0")
		s.network.slow.Store(true)
		defer s.network.slow.Store(false)
		l.ask("before 1", "appended")
		l.ask("late-row 2", "appended")
		s.await("SELECT count(DISTINCT term) FROM @s", "1")
		l.said("deposed", 0)
	},
	"lead makes no last-minute move": func(s *scene) {
		s.sql(owned)
		l := s.start("lead", "8000")
		l.expect("leading 0")
		s.network.mute.Store(true)
		s.network.slow.Store(true)
		defer s.network.slow.Store(false)
		l.expect("deposed") // the slowness is feigned, so a move would have succeeded
	},
	"lead stays on its node while all stall": func(s *scene) {
		s.sql(owned)
		l := s.start("lead", "60000")
		l.expect("leading 0")
		s.until(func() error { // a busy machine may give the leader a real reason to move
			l.ask("before 1", "appended")
			s.network.stall(2200*time.Millisecond, func() { l.send("during 2") })
			l.expect("appended")
			l.ask("after 3", "appended")
			terms := strings.Fields(s.sql("SELECT term FROM @s ORDER BY entry_id DESC LIMIT 3"))
			if terms[0] != terms[2] {
				return fmt.Errorf("the claim has moved: the last entries have the terms %v", terms)
			}
			return nil
		})
		l.said("deposed", 0)
	},
	"lead ends with its lease": func(s *scene) {
		s.sql(owned)
		l := s.start("lead", "5000")
		l.expect("leading 0")
		s.network.loss.Store(&loss{"answer-lost", func() { s.network.silent.Store(true) }})
		l.ask("answer-lost 1", "error UnknownOutcome")
		l.expect("deposed")
		s.network.silent.Store(false)
		l.expect("leading 1")
	},
	"lead notices a pause": func(s *scene) {
		s.sql(owned)
		l := s.start("lead", "3000")
		l.expect("leading 0")
		s.must(l.Freeze())
		s.sql("CLAIM STREAM @s", "INSERT INTO @s VALUES ('rival')")
		s.must(l.Signal(syscall.SIGCONT))
		l.expect("deposed")
		l.expect("leading 1")
	},
	"work reports each result": func(s *scene) {
		s.sql(shared, workers, "INSERT INTO @s VALUES ('ok', 0), ('fail', 0), ('park', 0), ('postpone', 0)")
		w := s.start("work")
		for range 3 {
			w.expect("job postpone 1")
		}
		s.await("SELECT entry_id, attempts, substring(error FROM '''.*bytes|hopeless') FROM walle.deliveries "+
			"WHERE consumer = '@c' AND state = 'parked' ORDER BY 1", "2 2 '%s $1 bytes 3 1 hopeless")
		s.await(position, "1")
		s.sql("DROP CONSUMER @c")
		w.expect("error 42704")
		w.exits(0)
	},
	"work renews until it is cut off": func(s *scene) {
		s.sql(shared, workers, "ALTER CONSUMER @c SET (timeout = '5s')",
			"INSERT INTO @s VALUES ('slow', 5500), ('endless', 3600000)")
		s.network.loss.Store(&loss{marker: "ACK CONSUMER"})
		w := s.start("work")
		s.await(position, "1")
		w.said("job", 2)
		s.network.silent.Store(true)
		w.expect("interrupted endless")
	},
	"work shuts down in order": func(s *scene) {
		s.sql(shared, workers, "ALTER CONSUMER @c SET (timeout = '1h')",
			"INSERT INTO @s VALUES ('short', 1000), ('endless', 3600000)")
		w := s.start("work")
		w.expect("job endless 1")
		w.stop()
		s.await(position, "1")
		s.start("work").expect("job endless 1")
	},
	"work parks a crashing job alone": func(s *scene) {
		s.sql(shared, workers, "ALTER CONSUMER @c SET (timeout = '2s')",
			"INSERT INTO @s VALUES ('innocent', 1000), ('crash', 0)")
		s.start("work").exits(1)
		s.start("work").exits(1)
		s.start("work")
		s.await(position, "1")
		s.await("SELECT entry_id, state FROM walle.deliveries WHERE consumer = '@c'", "2 parked")
	},
	"work runs new jobs beside a suspect": func(s *scene) {
		const die = "RECEIVE FROM @c WAIT '1min'"
		s.sql(shared, workers, "ALTER CONSUMER @c SET (timeout = '1ms', max_attempts = 5)",
			"INSERT INTO @s VALUES ('endless', 3600000)", die, die, "ALTER CONSUMER @c SET (timeout = '10min')")
		w := s.start("work")
		w.expect("job endless 3")
		s.sql("INSERT INTO @s VALUES ('new', 0)")
		w.expect("job new 1")
	},
	"work waits for space and memory": func(s *scene) {
		s.sql(shared, workers)
		s.network.refusal.Store(&refusal{"RECEIVE ", "53200"})
		w := s.start("work")
		s.sql("INSERT INTO @s VALUES ('a', 0)")
		s.await(position, "1")
		unused := s.network.refusal.Swap(&refusal{"ACK CONSUMER", "53100"})
		s.sql("INSERT INTO @s VALUES ('b', 0)")
		s.await(position, "2")
		if unused != nil || s.network.refusal.Load() != nil {
			s.Error("a statement was not refused")
		}
		w.stop()
		w.said("job", 2)
	},
	"work is limited and controlled": func(s *scene) {
		s.sql(shared, workers, "INSERT INTO @s VALUES ('endless', 3600000), ('cancelled', 0)")
		q := s.start("queue")
		q.ask("pause", "changed 0")
		s.await("SELECT state FROM walle.consumers WHERE name = '@c'", "paused")
		w := s.start("work", "300")
		q.ask("cancel 2", "changed 1")
		s.network.loss.Store(&loss{marker: "RESUME"})
		q.ask("resume", "changed 0")
		w.expect("job endless 2")
		w.expect("interrupted endless")
		s.await("SELECT state, attempts, error LIKE '%time limit%' FROM walle.deliveries "+
			"WHERE consumer = '@c' AND entry_id = 1", "parked 2 t")
		q.ask("retry 1", "changed 1")
		w.expect("job endless 1")
		w.said("job cancelled", 0)
	},
	"consume goes on at the stored position": func(s *scene) {
		s.sql(shared, "CREATE CONSUMER @c ON @s", "INSERT INTO @s VALUES ('a', 0), ('b', 0), ('endless', 3600000)")
		s.network.loss.Store(&loss{marker: "ACK CONSUMER"})
		first := s.start("consume")
		s.await(position, "2")
		second := s.start("consume")
		first.stop()
		second.expect("entry 3")
		second.said("finished", 0)
		s.sql("ALTER CONSUMER @c RESTART FROM 2")
		second.expect("interrupted endless")
		second.expect("entry 2")
		s.sql("DROP CONSUMER @c FORCE")
		second.expect("error 42704")
	},
	"follow tells a revoke from a drop": func(s *scene) {
		role := "reader_" + s.language + s.second
		s.sql(shared, "INSERT INTO @s VALUES ('a', 1)", "CREATE ROLE "+role, "GRANT SELECT ON @s TO "+role)
		s.network.url += "&options=-crole%3D" + role
		f := s.start("follow")
		at := f.expect("entry 1 a 1")
		s.sql("REVOKE ALL ON @s FROM " + role)
		f.expect("error 42501")
		s.start("follow", "1", at[0], at[1]).expect("error 42501")
		s.sql("GRANT SELECT ON @s TO " + role)
		f = s.start("follow")
		f.expect("entry 1")
		s.sql("DROP STREAM @s")
		f.expect("error Diverged")
	},
	"follow takes a key": func(s *scene) {
		s.sql(owned+" WITH (writers = 'any', key = 'n')", "INSERT INTO @s VALUES ('a', 7), ('b', 70)")
		f := s.start("key", "7")
		f.expect("entry 1 a 7")
		s.sql("INSERT INTO @s VALUES ('c', 70), ('d', 7)")
		f.expect("entry 4 d 7")
		f.stop()
		f.said("entry", 2)
	},
	"observe sees leaders come and go": func(s *scene) {
		s.sql(owned)
		s.network.loss.Store(&loss{marker: "LISTEN"})
		o := s.start("observe")
		o.expect("nobody")
		l := s.start("lead", "60000")
		l.expect("leading 0")
		o.expect("leader")
		l.stop()
		o.expect("nobody")
		s.sql("DROP STREAM @s")
		o.expect("error 42P01")
	},
	"work skips no trimmed job": func(s *scene) {
		s.sql(shared, workers, "INSERT INTO @s VALUES ('a', 0), ('b', 0)", "TRIM STREAM @s TO 2 FORCE")
		s.start("work").expect("error Trimmed")
	},
}

// TestScenarios_Slow fails where one of the three clients loses, doubles or misreports something.
func TestScenarios_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	url := clienttest.Start(t).URL()
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, 6) // scenarios mostly wait, so more run at once than t.Parallel would allow
	for name, play := range scenarios {
		for _, language := range languages {
			slots <- struct{}{}
			running.Go(func() {
				t.Run(name+"/"+language, func(t *testing.T) { play(newScene(t, url, language, name)) })
				if strings.HasPrefix(name, "follow") || name == "columns change" {
					t.Run(name+" beside a second follower/"+language, func(t *testing.T) {
						play(newScene(t, url, language, name+" 2").besideSecond(0))
					})
				}
				<-slots
			})
		}
	}
}

// restoreAfter creates the stream as if it had been trimmed up to an entry.
func (s *scene) restoreAfter(entry uint64) {
	columns := s.sql(owned, "SELECT quote_literal(convert_from(data, 'UTF8')) FROM walle.backup($$@s$$, 1, 2)")
	conn, err := pgconn.Connect(s.Context(), s.url)
	s.must(err)
	defer conn.Close(s.Context())
	var backup bytes.Buffer
	_, err = conn.CopyTo(s.Context(), &backup,
		s.expand("COPY (SELECT * FROM walle.backup($$@s$$, 1, 2)) TO STDOUT (FORMAT binary)"))
	s.must(err)
	const firstValue = 19 + 2 + 4 // after the header, the number of columns and a length
	binary.BigEndian.PutUint64(backup.Bytes()[firstValue:], entry)
	s.stream += " restored"
	_, err = conn.CopyFrom(s.Context(), &backup,
		s.expand("COPY walle.restore FROM STDIN (FORMAT binary, stream '@s', columns "+columns+")"))
	s.must(err)
}

// TestNodesFail_Slow fails unless all verbs of all clients go on when their node freezes, and when the next one dies.
func TestNodesFail_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	cluster := clienttest.Start(t)
	type service struct{ publisher, follower, beside, worker, leader *program }
	var services []service
	var s *scene
	for _, language := range languages {
		s = newScene(t, cluster.URL(), language, "events")
		led := newScene(t, cluster.URL(), language, "led")
		s.network.url, led.network.url = s.url, s.url
		s.sql(unique, strings.Replace(workers, "max_attempts = 2", "timeout = '4s'", 1))
		led.sql(owned)
		services = append(services, service{s.start("publish"), s.start("follow"), s.besideSecond(0).start("follow"),
			s.start("work"), led.start("lead", "20000")})
	}
	round := func(n int) {
		for _, v := range services {
			v.publisher.send(fmt.Sprintf("k%d 0", n))
			v.leader.send("k 0")
		}
		for _, v := range services {
			v.publisher.expect(fmt.Sprint("published ", n))
			for _, f := range []*program{v.follower, v.beside} {
				f.expect(fmt.Sprint("entry ", n))
				f.said("entry", n)
			}
			v.worker.expect(fmt.Sprint("finished k", n))
			v.leader.expect(fmt.Sprint("appended ", n))
			v.leader.said("deposed", 0)
		}
	}
	round(1)
	s.must(cluster.Freeze("n1"))
	round(2)
	s.must(cluster.Thaw("n1"))
	round(3)
	s.must(cluster.Kill("n2"))
	round(4)
	for _, v := range services {
		v.worker.s.await(position, "4")
	}
}

// TestAbandonedEntry_Slow fails unless a follower gets all entries before a lost one, and then the error.
func TestAbandonedEntry_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	archive := t.TempDir()
	s := newScene(t, clienttest.Start(t).URL(), "", "abandoned")
	s.sql("ALTER CLUSTER SET (archive = '"+archive+"')", owned+" WITH (writers = 'any', local_retention = '1ms')")
	for _, next := range []string{"4", "7"} {
		s.sql("INSERT INTO @s SELECT 'a', generate_series(1, 3)")
		s.await("SELECT first_local_entry_id FROM walle.streams", next)
	}
	objects, err := filepath.Glob(archive + "/*/entries/*/*")
	s.must(err)
	s.must(os.Remove(objects[1]))
	s.until(func() error { _, err := s.try("ALTER STREAM @s ABANDON ENTRIES 4 TO 6"); return err })
	s.sql("INSERT INTO @s VALUES ('b', 7)")
	for _, s.language = range languages {
		for _, f := range []*program{s.start("follow"), s.besideSecond(6).start("follow")} {
			f.expect("error XX001")
			f.said("entry", 3)
		}
	}
}

// TestPool_Slow fails unless the packages warn of a pool, behind which their settings may not hold.
func TestPool_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	s := &scene{T: t, url: clienttest.Start(t).URL()}
	dir, err := os.MkdirTemp("", "pool")
	s.must(err)
	defer os.RemoveAll(dir)
	ports, err := port.Hold(1)
	s.must(err)
	defer ports.Close()
	args, err := pgrig.Pooler(dir, ports.Addr(0), "walle = user=walle host="+strings.Replace(s.addresses()[0], ":", " port=", 1))
	s.must(err)
	s.launch(exec.Command(installed.Program(t, "pgbouncer"), args...))
	for language, prefix := range map[string]string{"python": "", "typescript": "walle: "} {
		pooled := newScene(t, "postgres://"+ports.Addr(0), language, "pooled")
		pooled.start("follow").expect(prefix + "the URL leads to a pool")
	}
}

// TestPrograms_Slow fails where a README does not print what it shows, or a check of one package's own API fails.
func TestPrograms_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	url := clienttest.Start(t).URL()
	for _, language := range languages[1:] {
		s := newScene(t, url, language, "")
		s.script("api").exits(0)
		p := s.script("readme")
		p.exits(0)
		readme, err := os.ReadFile("../" + language + "/README.md")
		s.must(err)
		if !strings.Contains(string(readme), "```text\n"+p.output()+"```") {
			t.Errorf("the README for %s shows other output", language)
		}
		s.sql("DROP CONSUMER mailer", "DROP STREAM signups", "DROP STREAM reports")
	}
}
