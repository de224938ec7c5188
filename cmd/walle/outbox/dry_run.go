package outbox

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/rowcheck"
	"github.com/walle-log/walle/cmd/walle/outbox/relay"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
)

// A dryRun makes the checks of a start, and reports what the relay would do. It neither writes nor claims, so it does
// not disturb a running relay.
type dryRun struct {
	*options
	t   *table
	s   *stream
	out io.Writer
}

func (d dryRun) say(format string, args ...any) {
	fmt.Fprintln(d.out, quote.Line(fmt.Sprintf(format, args...)))
}

func (d dryRun) run(ctx context.Context) error {
	missing, err := d.findStream(d.t, d.s)
	if err != nil {
		return err
	}
	check := d.checkStream
	if missing {
		check = d.checkCreation
	}
	rules, err := check()
	if err != nil {
		return err
	}
	if err := d.t.transact(d.checkDeletion); err != nil {
		return err
	}
	count, err := rules.checkRows(ctx, d.t)
	if err != nil {
		return err
	}
	if !d.t.hasState {
		d.say("The state table %s would be created.", d.t.state)
	}
	if !d.t.always {
		d.say("Clients can choose values for column %q. Order is promised only for generated ids.", d.t.id)
	}
	d.say("%s would be moved to stream %q and DELETED from table %s, and so would every later row.", countRows(count), d.stream, d.t.name)
	if count > 0 {
		d.say("That is the whole table, including any rows that are marked as sent.")
	}
	d.say("Nothing was changed.")
	return d.admit(d.t)
}

func countRows(n int64) string {
	if n == 1 {
		return "1 row"
	}
	return fmt.Sprint(n, " rows")
}

// ask runs a query for one row in WALLE.
func (d dryRun) ask(sql string, args []any, results ...any) error {
	return d.s.do(context.Background(), func(ctx context.Context) error { return d.s.conn.QueryRow(ctx, sql, args...).Scan(results...) })
}

// checkCreation checks what --create would do.
func (d dryRun) checkCreation() (rules rowRules, err error) {
	if err := d.t.checkNames(); err != nil {
		return rules, err
	}
	var role string
	var allowed bool
	if err := d.ask("SELECT current_user, has_schema_privilege('public', 'CREATE')", nil, &role, &allowed); err != nil {
		return rules, err
	}
	if !allowed {
		return rules, &problem{text: fmt.Sprintf("role %q may not create stream %q", role, d.stream),
			hint: "In WALLE, run: GRANT CREATE ON SCHEMA public TO " + quote.Name(role)}
	}
	rules = rowRules{key: d.key, notNull: []string{d.key}}
	for _, c := range d.t.columns {
		if c.Name == d.t.id && c.Name != d.key {
			continue
		}
		if c.streamType() != c.declared {
			c.DataTypeOID, c.TypeModifier = uint32(map[bool]datum.OID{false: datum.TextOID, true: datum.TextArrayOID}[c.isArray()]), -1
		}
		rules.targets = append(rules.targets, c)
	}
	if key, found := findColumn(rules.targets, d.key); found {
		err = rowcodec.CheckKey(state.Column{Name: key.Name, Type: key.DataTypeOID, Typmod: key.TypeModifier})
	} else if d.key != "" {
		err = fmt.Errorf("table %s has no column %q", d.t.name, d.key)
	}
	if err != nil {
		return rules, &problem{text: err.Error(), hint: "Give another column as --key."}
	}
	d.say("Stream %q would be created with the columns %s.", d.stream, columnList(namesOf(rules.targets)))
	return rules, nil
}

const streamQuery = `SELECT current_user, has_table_privilege(quote_ident(name), 'INSERT'), writers = 'any', tail_entry_id, coalesce(key, ''),
	ARRAY (SELECT attname::text FROM pg_attribute WHERE attrelid = to_regclass(quote_ident($1)) AND attnotnull)
FROM walle.streams WHERE name = $1`

// checkStream checks an existing stream.
func (d dryRun) checkStream() (rules rowRules, err error) {
	var role string
	var allowed, shared bool
	switch err := d.ask(streamQuery, []any{d.stream}, &role, &allowed, &shared, &d.s.appender.Stream.Tail, &rules.key, &rules.notNull); {
	case err != nil:
		return rules, err
	case shared:
		return rules, errShared(d.stream)
	case !allowed:
		return rules, &problem{text: fmt.Sprintf("role %q may not append to stream %q", role, d.stream),
			hint: fmt.Sprintf("In WALLE, run: GRANT INSERT ON %s TO %s", quote.Name(d.stream), quote.Name(role))}
	}
	if err := d.checkWriter(); err != nil {
		return rules, err
	}
	if err := d.checkState(); err != nil {
		return rules, err
	}
	if err := d.t.match(d.s); err != nil {
		return rules, err
	}
	if len(d.t.omitted) > 0 {
		d.say("The table lacks %s, for which entries would get the stream's default, or null.", columnList(namesOf(d.t.omitted)))
	}
	for _, name := range d.t.sent {
		target, _ := findColumn(d.s.columns, name)
		rules.targets = append(rules.targets, target)
	}
	err = d.s.do(context.Background(), func(ctx context.Context) (err error) {
		rules.checks, err = rowcheck.New(ctx, d.s.conn, d.stream, namesOf(rules.targets), pgx.TextFormatCode)
		return err
	})
	return rules, err
}

func (d dryRun) checkWriter() error {
	writer, err := d.s.writer()
	if err != nil || writer == "" {
		return err
	}
	if other := writerLabel.FindStringSubmatch(writer); other != nil && other[2] != d.t.stateID {
		return errTwoTables(d.t.name, d.stream, writer)
	}
	d.say("The relay would stand by while %q writes the stream.", writer)
	return nil
}

// checkState looks for a conflict. It runs Relay.Resume, which compares the stored state with the stream's tail, on a
// table and a stream that discard all writes. A dry run holds no claim, so the comparison is valid only if the state is
// the same before and after the stream's tail is read. If the state has changed, a relay is running, and that relay has
// already made the comparison.
func (d dryRun) checkState() (err error) {
	claim := relay.Claim{Name: d.stream}
	if claim.Stream, err = d.s.identify(); err != nil {
		return err
	}
	if claim.Tail, err = d.s.Mark(d.s.appender.Stream.Tail); err != nil {
		return err
	}
	before := d.t.found
	if err := d.t.inspect(d.t.name); err != nil {
		return err
	}
	if now := d.t.found; now.text != before.text && now.state.Stream == claim.Stream {
		return nil
	}
	_, err = relay.Relay{Table: dryTable{record: d.t.found}, Stream: dryStream{d}, Claim: claim}.Resume()
	return err
}

type dryTable struct {
	relay.Table // nil, since Resume moves no rows
	record
}

func (t dryTable) Load() (relay.State, relay.Batch, error) { return t.state.State, t.batch, nil }
func (dryTable) Save(relay.State, relay.Batch) error       { return nil }

type dryStream struct{ dryRun }

func (dryStream) Renew() error                           { return nil }
func (dryStream) Commit() error                          { return nil }
func (d dryStream) Mark(entry int64) (relay.Mark, error) { return d.s.Mark(entry) }

func (d dryStream) Stage(_ int64, batch relay.Batch) (relay.Mark, error) {
	for _, name := range batch.Columns {
		if _, found := findColumn(d.s.columns, name); !found {
			return relay.Mark{}, errStoredColumn(fmt.Sprintf("stream %q has no column %q", d.stream, name), batch)
		}
	}
	d.say("%s from the state table would be appended first.", countRows(int64(bytes.Count(batch.Rows, []byte{'\n'}))))
	return relay.Mark{}, nil
}

// onDeleteQuery lists the triggers and rules that a DELETE on table $1 fires. Bit 8 of a trigger's type stands for
// DELETE.
const onDeleteQuery = withFamily + `SELECT DISTINCT format('Trigger %I', tgname) FROM pg_trigger
	WHERE tgrelid IN (TABLE family) AND tgtype & 8 <> 0 AND tgenabled IN ('O', 'A') AND NOT tgisinternal
UNION ALL SELECT format('Rule %I', rulename) FROM pg_rewrite WHERE ev_class = to_regclass($1) AND ev_type = '4' AND ev_enabled IN ('O', 'A')`

// checkDeletion lists the triggers and rules that a DELETE would fire. It does not try them, since they could have
// effects that no rollback undoes.
func (d dryRun) checkDeletion(ctx context.Context) error {
	rows, _ := d.t.conn.Query(ctx, onDeleteQuery, d.t.name) // CollectRows returns the error
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range names {
		d.say("%s would act on each deletion, and was not tried. The relay stops if it keeps a row.", name)
	}
	return err
}
