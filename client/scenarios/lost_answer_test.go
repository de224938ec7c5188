package scenarios

import (
	"testing"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

const (
	expiring = "CREATE STREAM @s (k text, n bigint) WITH (writers = 'any', key = 'k', expiring_keys = true)"
	stored   = "SELECT entry_id, k, n FROM @s ORDER BY entry_id"
)

// loseAnswer breaks the next connection that appends the key "answer-lost", and runs statements before the client notices.
func (s *scene) loseAnswer(statements ...string) {
	s.network.loss.Store(&loss{"answer-lost", func() {
		for _, sql := range statements {
			if _, err := s.try(sql); err != nil {
				s.Error(err)
			}
		}
	}})
}

var lostAnswers = map[string]func(*scene){
	"a version": func(s *scene) {
		s.sql(expiring)
		s.loseAnswer("INSERT INTO @s VALUES ('answer-lost', 2)")
		s.start("publish").ask("answer-lost 1 1", "published 1")
		s.await(stored, "1 answer-lost 1 2 answer-lost 2")
	},
	"a key that the node draws": func(s *scene) {
		s.sql("CREATE TABLE @s (k text, n bigint, id serial PRIMARY KEY)")
		s.loseAnswer()
		s.start("publish").ask("answer-lost 1", "error UnknownOutcome")
		s.await(stored, "1 answer-lost 1")
	},
	"a random key": func(s *scene) {
		s.sql("CREATE TABLE @s (k text, n bigint, id uuid PRIMARY KEY DEFAULT gen_random_uuid())")
		s.loseAnswer()
		s.start("publish").ask("answer-lost 1", "error UnknownOutcome")
		s.await(stored, "1 answer-lost 1")
	},
	"a trim of earlier entries": func(s *scene) {
		s.sql(unique, "INSERT INTO @s VALUES ('earlier', 0)")
		s.loseAnswer("TRIM STREAM @s TO 2")
		s.start("publish").ask("answer-lost 1", "published 2")
		s.await(stored, "2 answer-lost 1")
	},
	"a trim of the version": func(s *scene) {
		s.sql(expiring)
		s.loseAnswer("INSERT INTO @s VALUES ('answer-lost', 2)", "TRIM STREAM @s TO 2")
		s.start("publish").ask("answer-lost 1 1", "error UnknownOutcome")
		s.await(stored, "2 answer-lost 2")
	},
	"another call after a trim": func(s *scene) {
		s.sql(expiring, "INSERT INTO @s VALUES ('k', 1), ('k', 2)", "TRIM STREAM @s TO 2")
		s.start("publish").ask("k 1 1 idempotent", "error UnknownOutcome")
		s.await(stored, "2 k 2")
	},
	"a trim of all versions": func(s *scene) {
		s.sql(expiring, "INSERT INTO @s VALUES ('answer-lost', 1)")
		s.loseAnswer("TRIM STREAM @s TO 3")
		p := s.start("publish")
		p.ask("answer-lost 2 2", "error UnknownOutcome")
		p.ask("next 3", "published 3")
	},
	"a trim of a leader's entry": func(s *scene) {
		s.sql(owned)
		l := s.start("lead", "3000")
		l.expect("leading 0")
		s.loseAnswer("TRIM STREAM @s TO 2")
		l.ask("answer-lost 1", "error UnknownOutcome")
		l.expect("leading 1")
		l.ask("next 2", "appended 2")
		s.await(stored, "2 next 2")
	},
}

// TestLostAnswers_Slow fails if a client doubles a row whose answer is lost, or says that the row is not stored.
func TestLostAnswers_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	url := clienttest.Start(t).URL()
	for name, play := range lostAnswers {
		for _, language := range languages {
			t.Run(name+"/"+language, func(t *testing.T) {
				t.Parallel()
				play(newScene(t, url, language, name))
			})
		}
	}
}
