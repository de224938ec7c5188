package console

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/pghost"
	"github.com/walle-log/walle/pgfront"
)

// A statement's command tag arrives before the commit, so the tag does not tell whether the change was kept. The
// console has to ask the node. The console sends a script in parts, which it cuts only where a transaction or a
// savepoint may begin or end. So the statements of one part are committed or rolled back together, and the same
// changes are committed as if the script were sent as a single query.
//
// Just before a statement that controls a transaction, the part sets partSetting to the part's number. A setting is
// rolled back with its transaction or savepoint. So if the node shows a lower number afterwards, it has rolled back
// the parts above that number:
//
//	part                        1: BEGIN    2: INSERT; SAVEPOINT a    3: INSERT; ROLLBACK TO a    4: COMMIT
//	the setting after the part  1           2                         2                           4
const partSetting = "walle_console.part"

// These texts describe the outcome of a statement that is not committed.
const (
	rolledBack        = "was rolled back"
	perhapsRolledBack = "may have been rolled back"
)

// part is a run of statements from a script, which the console sends as one query.
type part struct {
	number  int // from 1 on
	text    string
	effects []pgfront.Effect // of its statements
	last    int              // the offset in text of the last statement
}

// localSetting matches every text that can change a setting for one transaction, and some harmless texts.
var localSetting = regexp.MustCompile(`(?i)\b(local|set_config|transaction)\b`)

// splitScript ends a part after each statement that controls a transaction. A statement that cannot be rolled back is a part
// by itself, since the node commits the statements before it.
//
// The exception is a part that may have a local setting. The node keeps that setting to the end of the query, so a cut
// would lose it. After an error in such a part, the console cannot always tell which changes were committed, and says so.
func splitScript(text string) (parts []part, err error) {
	statements, err := parseScript(text)
	var effects []pgfront.Effect
	begin, hasLocal := 0, false
	for i, stmt := range statements {
		effects = append(effects, stmt.Effect)
		end, ends := len(text), true
		if i+1 < len(statements) {
			next := statements[i+1]
			end = next.Offset
			hasLocal = hasLocal || localSetting.MatchString(text[stmt.Offset:end])
			commits := stmt.Effect == pgfront.Irrevocable || next.Effect == pgfront.Irrevocable
			ends = stmt.Effect == pgfront.Controls || (commits && !hasLocal)
		}
		if ends {
			parts = append(parts, part{number: len(parts) + 1, text: text[begin:end], effects: effects, last: stmt.Offset - begin})
			effects, begin, hasLocal = nil, end, false
		}
	}
	return parts, err
}

// scriptRun is one run of a script.
type scriptRun struct {
	session *session
	results *results
	open    []openChange // in the order of the script
}

// openChange is a statement that has succeeded, and is not known to be committed or rolled back.
type openChange struct {
	part   int
	result int // the statement's index in results.List
}

// script runs any statements. It reads all their rows, because to stop early would cancel those that follow.
func (r *results) script(ctx context.Context, s *session, sql string) error {
	if commandOf(sql) == "COPY" {
		return &problem{Title: "The console cannot run COPY", Hint: "Use Export on a stream's page, walle load, or psql."}
	}
	parts, err := splitScript(sql)
	if err != nil {
		return err
	}
	if err := s.exec(ctx, "SET read_consistency = 'default'; SET default_transaction_read_only = off"); err != nil {
		return err
	}
	run := scriptRun{session: s, results: r}
	for _, p := range parts {
		if err := run.send(ctx, p); err != nil {
			return run.fail(ctx, err)
		}
	}
	if s.conn.PgConn().TxStatus() != 'I' {
		run.rollBack(ctx, rolledBack)
		return &problem{Title: "The transaction was rolled back", Hint: "Each run is a session of its own. End it with COMMIT."}
	}
	return nil
}

func setPart(number int) string { return fmt.Sprintf("SET %s = %d; ", partSetting, number) }

// send runs a part of the script, and notes which changes the part has committed or rolled back.
func (run *scriptRun) send(ctx context.Context, p part) error {
	conn, text := run.session.conn.PgConn(), p.text
	inBlock := conn.TxStatus() != 'I'
	if !inBlock { // a rollback returns the setting to this value, even after a RESET ALL in the script
		if err := run.session.exec(ctx, setPart(p.number-1)); err != nil {
			return err
		}
	}
	last := len(p.effects) - 1
	controls := p.effects[last] == pgfront.Controls
	if controls {
		text = text[:p.last] + setPart(p.number) + text[p.last:]
	}
	answers := conn.Exec(ctx, text)
	for i := 0; answers.NextResult(); i++ { // answers.Close returns any error again
		if controls && i == last {
			_, _ = answers.ResultReader().Close() // the result of setPart
			continue
		}
		err := run.results.add(answers.ResultReader(), func() {})
		switch {
		case err != nil || i > last:
		case p.effects[i] == pgfront.Revocable:
			run.open = append(run.open, openChange{part: p.number, result: len(run.results.List) - 1})
		case p.effects[i] == pgfront.Irrevocable && !inBlock:
			run.open = nil
		}
	}
	err := answers.Close()
	if err == nil && controls {
		err = run.noteRollbacks(ctx, rolledBack)
	}
	if err == nil && conn.TxStatus() == 'I' {
		run.open = nil
	}
	return err
}

// noteRollbacks asks the node which parts it has rolled back, and marks their changes.
func (run *scriptRun) noteRollbacks(ctx context.Context, undone string) error {
	if len(run.open) == 0 {
		return nil
	}
	var shown string
	if err := run.session.conn.QueryRow(ctx, "SHOW "+partSetting).Scan(&shown); err != nil {
		return err
	}
	kept, err := strconv.Atoi(shown)
	if err == nil {
		run.undoAbove(kept, undone)
	}
	return err
}

// rollBack ends the transaction that a run has left open or has failed in, and marks its changes.
func (run *scriptRun) rollBack(ctx context.Context, undone string) {
	var err error
	if run.session.conn.PgConn().TxStatus() != 'I' {
		err = run.session.exec(ctx, "ROLLBACK")
	}
	if err != nil || run.noteRollbacks(ctx, undone) != nil {
		run.undoAbove(0, perhapsRolledBack)
	}
}

// fail returns the problem for an error that ends the run. pool.read does not retry after a problem, which is right
// here because earlier statements may have taken effect.
func (run *scriptRun) fail(ctx context.Context, err error) error {
	refusal, answered := errors.AsType[*pgconn.PgError](err)
	if !answered {
		run.undoAbove(0, perhapsRolledBack)
		return &problem{
			Title: "The outcome is unknown", Detail: "The node has not answered: " + err.Error() + ".",
			Hint: "Check whether the statements took effect before you run them again.",
		}
	}
	facts, undone := refusal.DataTypeName, rolledBack
	if pghost.NodeFailed(refusal) || strings.Contains(facts, "batch_appended=") || strings.Contains(facts, "ddl_committed=") {
		undone = perhapsRolledBack // the node does not know, or has committed some of the part
	}
	run.rollBack(ctx, undone)
	return problemOf(err)
}

// undoAbove marks as undone the open changes of all parts whose number is above part.
func (run *scriptRun) undoAbove(part int, undone string) {
	for n := len(run.open); n > 0 && run.open[n-1].part > part; n-- {
		run.results.List[run.open[n-1].result].Undone = undone
		run.open = run.open[:n-1]
	}
}
