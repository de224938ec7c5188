package slt

import (
	"context"
	"strings"
)

// stream gives the current session a fresh stream that it may append to. In PostgreSQL it creates a table with the
// same columns instead, so that both systems give the same answers.
func (r *runner) stream(ctx context.Context, line int, step Stream) error {
	s, err := r.idleSession(ctx)
	if err != nil {
		return err
	}
	name := r.subst(step.Name)
	if r.target.System == "postgresql" {
		return s.all(ctx, oracleFunction, "DROP TABLE IF EXISTS "+name, replaceName(oracleTable, name), replaceName(oracleTrigger, name))
	}
	create, claim := "CREATE STREAM "+name, "CLAIM STREAM "+name
	if step.Options != "" {
		create += " WITH (" + r.subst(step.Options) + ")"
	}
	if !r.target.Borrowed {
		return s.all(ctx, "DROP STREAM IF EXISTS "+name, create, claim)
	}
	if err := r.own.create(ctx, s, line, name, create); err != nil {
		return err
	}
	return s.all(ctx, claim)
}

// dropOwn drops the streams that the script has created on a borrowed target, so that the script can run there again.
// It uses a new session, because those of the script may be broken, or in a transaction.
func (r *runner) dropOwn(ctx context.Context) {
	for _, id := range r.own.ids() {
		s, err := r.open(ctx, 1)
		if err == nil {
			err = dropStream(ctx, s, id)
			closeSession(ctx, s)
		}
		if err != nil {
			r.add(Problem{Line: r.own[id], Kind: Broken, Complaint: "the stream is left behind: " + err.Error()})
		}
	}
}

func replaceName(sql, name string) string { return strings.ReplaceAll(sql, "STREAM", name) }

// These statements define the PostgreSQL table that stands for a stream. A volatile function in a row trigger sees the
// rows that its own statement has already inserted. So the ids have no holes, both within a statement and after a
// rollback.
const (
	oracleTable = `CREATE TABLE STREAM (
	entry_id bigint PRIMARY KEY,
	term bigint NOT NULL DEFAULT 1,
	appended_at timestamptz NOT NULL DEFAULT clock_timestamp(),
	data bytea NOT NULL)`

	oracleFunction = `CREATE OR REPLACE FUNCTION stream_append() RETURNS trigger LANGUAGE plpgsql VOLATILE AS $$
DECLARE tail bigint;
BEGIN
	EXECUTE format('SELECT coalesce(max(entry_id), 0) FROM %I', TG_TABLE_NAME) INTO tail;
	NEW.entry_id := coalesce(NEW.entry_id, tail + 1);
	IF NEW.entry_id > tail + 1 THEN
		RAISE EXCEPTION 'entry % would leave a hole', NEW.entry_id USING ERRCODE = '22023';
	END IF;
	RETURN NEW;
END $$`

	oracleTrigger = `CREATE TRIGGER number BEFORE INSERT ON STREAM FOR EACH ROW EXECUTE FUNCTION stream_append()`
)
