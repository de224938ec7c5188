package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// A script is a file of SQL that PostgreSQL runs. Every SELECT in it is answered on our side too,
// over PostgreSQL's tables and with its settings.
type script struct {
	campaign *campaign
	pg       *postgres
	found    *findings
}

func (c *campaign) scripts(ctx context.Context, files []string) (*findings, error) {
	found := newFindings()
	for _, file := range files {
		pg, err := connect(ctx, c.dsn)
		if err != nil {
			return nil, err
		}
		s := script{campaign: c, pg: pg, found: found}
		if err := errors.Join(s.run(ctx, file), pg.conn.Close(ctx)); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return found, nil
}

func (s *script) run(ctx context.Context, file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	for n, sql := range split(withoutCommands(string(data))) {
		if err := s.statement(ctx, int64(n), sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// withoutCommands removes the lines that are meant for psql: its commands, and the rows of COPY.
func withoutCommands(text string) string {
	var b strings.Builder
	rows := false
	for line := range strings.Lines(text) {
		switch {
		case rows:
			rows = strings.TrimSpace(line) != `\.`
		case strings.HasPrefix(line, `\`):
		default:
			lower := strings.ToLower(line)
			rows = strings.HasPrefix(lower, "copy ") && strings.Contains(lower, "from stdin")
			if !rows {
				b.WriteString(line)
			}
		}
	}
	return b.String()
}

func (s *script) statement(ctx context.Context, n int64, sql string) error {
	if !isQuery(sql) {
		_, err := s.pg.ask(ctx, sql)
		return err
	}
	own := s.session(ctx)
	env := query.Env{Resolver: tables{ctx, s.pg, pgcatalog.StyleOf(own), map[string][][]query.Value{}}, Session: own}
	ours := askIn(ctx, env, sql)
	theirs, err := s.pg.ask(ctx, sql)
	if err != nil || theirs.code == "25P02" || theirs.code == "57014" {
		return err
	}
	d := difference{theirs: theirs, ours: ours}
	d.kind = d.classify(s.campaign.messages)
	switch {
	case strings.HasPrefix(ours.text, "not one SELECT"):
	case d.kind == same:
		s.found.ran(true)
	case d.kind == refused:
		s.found.refuse(ours.text)
	case s.made(ctx, ours):
		s.found.refuse("what the script has created")
	default:
		s.found.add(s.campaign.listed, n, &node{parts: []any{sql}, label: fmt.Sprintf("statement %d", n)}, d)
	}
	return nil
}

var missing = regexp.MustCompile(`^(?:function|type|operator) "?(\w+).* does not exist$`)

// script.made reports whether an error is about a missing function or type that the script has created in PostgreSQL.
func (s *script) made(ctx context.Context, a answer) bool {
	name := missing.FindStringSubmatch(a.text)
	if name == nil {
		return false
	}
	found, err := s.pg.rows(ctx, "select from pg_proc where proname = $1 and oid >= 16384 union all select from pg_type where typname = $1 and oid >= 16384", name[1])
	return err == nil && len(found) > 0
}

// lexeme matches one token: a comment, a string, a name, or any other character. Semicolons inside the first three do
// not end a statement.
var lexeme = regexp.MustCompile(`(?is)^(?:--[^\n]*|/\*.*?\*/|e'(?:[^'\\]|\\.|\'\')*'|'[^']*'|"[^"]*"|\$\w*\$|\w+|.)`)

// split cuts a text into statements, without the comments before them.
func split(text string) []string {
	var list []string
	start := 0
	for at := 0; at < len(text); {
		token := lexeme.FindString(text[at:])
		if len(token) > 1 && token[0] == '$' { // a dollar quote extends to the next occurrence of its tag
			if n := strings.Index(text[at+len(token):], token); n >= 0 {
				token = text[at : at+n+2*len(token)]
			}
		}
		at += len(token)
		switch {
		case token == ";":
			list = append(list, text[start:at-1])
			start = at
		case strings.TrimSpace(text[start:at]) == "" || text[start:at] == token && strings.HasPrefix(token, "--"):
			start = at
		}
	}
	return append(list, text[start:])
}

var firstWord = regexp.MustCompile(`(?i)^\(*\s*(select|with|values|table)\b`)

func isQuery(sql string) bool { return firstWord.MatchString(sql) }

// session returns a session with PostgreSQL's current settings.
func (s *script) session(ctx context.Context) session {
	own := session{}
	for _, setting := range settings {
		if a, err := s.pg.rows(ctx, "select current_setting($1)", setting[0]); err == nil && len(a) == 1 {
			own[setting[0]] = string(a[0][0])
		}
	}
	return own
}

// tables resolves names to PostgreSQL's tables. It reads each table completely, once for each statement.
type tables struct {
	ctx   context.Context // the script's context, so that a statement's timeout does not close the connection
	pg    *postgres
	style datum.Style // the style in which PostgreSQL writes values
	read  map[string][][]query.Value
}

func (t tables) Relation(schema, name string) (relation.Relation, bool) {
	if schema == "public" { // leave the name unqualified, so that PostgreSQL's search path resolves it
		schema = ""
	} else {
		schema = quoted(schema) + "."
	}
	full := schema + quoted(name)
	columns, err := t.pg.rows(t.ctx, `select attname, atttypid::int8, attrelid::int8 from pg_attribute
		where attrelid = to_regclass($1) and attnum > 0 and not attisdropped order by attnum`, full)
	if err != nil || len(columns) == 0 {
		return nil, false
	}
	desc := &relation.Desc{Schema: "public", Name: name, Kind: relation.KindTable, EntryID: -1, AppendedAt: -1}
	for _, c := range columns {
		desc.Columns = append(desc.Columns, relation.Column{Name: string(c[0]), Type: oid(c[1])})
		desc.OID = oid(c[2])
	}
	return relation.TableFunc(desc, func(context.Context) ([][]query.Value, error) {
		if rows, ok := t.read[full]; ok {
			return rows, nil
		}
		text, err := t.pg.rows(t.ctx, "select * from "+full)
		if err != nil {
			return nil, err
		}
		t.read[full], err = parseRows(desc, text, t.style)
		return t.read[full], err
	}), true
}

func quoted(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

func oid(text []byte) datum.OID {
	var n uint32
	fmt.Sscan(string(text), &n)
	return datum.OID(n)
}

func parseRows(desc *relation.Desc, text [][][]byte, style datum.Style) ([][]query.Value, error) {
	codec := datum.NewCodec(style, nil)
	rows := make([][]query.Value, len(text))
	for i, line := range text {
		rows[i] = make([]query.Value, len(line))
		for j, cell := range line {
			if cell == nil {
				continue
			}
			v, err := codec.ParseText(desc.Columns[j].Type, string(cell))
			if err != nil {
				return nil, err
			}
			rows[i][j] = v
		}
	}
	return rows, nil
}

func (t tables) Relations() []relation.Relation                    { return nil }
func (t tables) RelationByOID(query.OID) (relation.Relation, bool) { return nil, false }
func (t tables) Find([]query.OID, []string) []relation.Relation    { return nil }
func (t tables) Databases() []string                               { return []string{"postgres"} }
