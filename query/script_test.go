package query

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"
	"github.com/pganalyze/pg_query_go/v5/parser"

	"github.com/walle-log/walle/internal/slt"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// TestScripts runs the queries that PostgreSQL has answered, without a server. go test ./sqltests runs
// them over both protocols, too.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("../sqltests/slt/query/*.slt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	target := slt.Target{
		System: "walle", Protocol: slt.Simple, Nodes: 1,
		Open: func(context.Context, int) (slt.Session, error) { return &scriptSession{env: memEnv()}, nil },
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".slt"), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(text), "\nstream ") {
				t.Skip("appends to a stream")
			}
			script, err := slt.Parse(filepath.Base(file), string(text))
			if err != nil {
				t.Fatal(err)
			}
			problems := slt.RunScript(t.Context(), target, script).Problems
			for _, p := range problems {
				t.Errorf("%s", p)
			}
		})
	}
}

// scriptSession answers SELECT, and sets what SELECT depends on.
type scriptSession struct{ env Env }

var setting = regexp.MustCompile(`^(?i:SET (\w+) ?(?:=|TO) ?'(.*)'|RESET (\w+))$`)

func (s *scriptSession) Exec(ctx context.Context, sql string, args []*string) (slt.Result, error) {
	if m := setting.FindStringSubmatch(sql); m != nil {
		name, value := strings.ToLower(m[1]+m[3]), m[2]
		if m[3] != "" {
			value = newMemSession().settings[name]
		}
		_, err := s.env.Session.Set(name, &value, false)
		return slt.Result{}, err
	}
	result, err := s.query(ctx, sql, args)
	if err == nil {
		return result, nil
	}
	told, ok := errors.AsType[*pgerror.Error](err)
	if !ok {
		return slt.Result{}, err
	}
	return slt.Result{Failed: true, Error: scriptError(told, sql)}, nil
}

func (s *scriptSession) query(ctx context.Context, sql string, args []*string) (slt.Result, error) {
	tree, err := pg_query.Parse(sql)
	if err != nil {
		return slt.Result{}, syntaxError(err)
	}
	p, err := Plan(tree.Stmts[0].Stmt.GetSelectStmt(), s.env)
	if err != nil {
		return slt.Result{}, err
	}
	codec, values := NewCodec(s.env), make([]Value, len(args))
	for i, a := range args {
		if a == nil {
			continue
		}
		if values[i], err = codec.Parse(p.ParamTypes()[i], datum.TextFormat, []byte(*a)); err != nil {
			return slt.Result{}, err
		}
	}
	rows, err := p.Execute(ctx, values)
	if err != nil {
		return slt.Result{}, err
	}
	defer rows.Close()
	result := slt.Result{Columns: len(p.Columns())}
	for rows.Next(ctx) {
		row := make([]*string, len(rows.Row()))
		for i, v := range rows.Row() {
			if !v.IsNull() {
				text := string(codec.AppendText(nil, p.Columns()[i].Type, v))
				row[i] = &text
			}
		}
		result.Rows = append(result.Rows, row)
		result.Affected++
	}
	return result, rows.Err()
}

// syntaxError is an error of the parser as package sql reports it.
func syntaxError(err error) error {
	told := pgerror.Newf(pgerrcode.SyntaxError, "%s", err)
	if at, ok := errors.AsType[*parser.Error](err); ok {
		told.Position = at.Cursorpos
	}
	return told
}

// scriptError is an error in the form that scripts expect: the position counts characters.
func scriptError(e *pgerror.Error, sql string) string {
	text := e.Code + ": " + e.Message
	if e.Detail != "" {
		text += "\nDETAIL: " + e.Detail
	}
	if e.Hint != "" {
		text += "\nHINT: " + e.Hint
	}
	if e.Position > 0 {
		text += fmt.Sprintf("\nPOSITION: %d", utf8.RuneCountInString(sql[:min(e.Position-1, len(sql))])+1)
	}
	return text
}

func (s *scriptSession) AwaitNotice(context.Context, *regexp.Regexp) error {
	return errors.New("there are no notices without a server")
}
func (s *scriptSession) Cancel(context.Context) error { return nil }
func (s *scriptSession) Close(context.Context) error  { return nil }
