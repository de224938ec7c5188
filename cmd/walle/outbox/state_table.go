package outbox

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/outbox/relay"
)

// The state table has one row. It may be missing, or empty as after a dump of only the schema. Both mean that the
// outbox has no record of a stream. The relay then starts only with an empty stream, so a lost state is still noticed.

// createState makes the state table. A batch lives too briefly to be worth compressing.
const createState = `CREATE TABLE %[1]s (
	id text PRIMARY KEY DEFAULT left(gen_random_uuid()::text, 8),
	state jsonb NOT NULL DEFAULT '{}',
	first_id bigint,
	stray_id bigint,
	columns jsonb,
	batch bytea);
ALTER TABLE %[1]s ALTER batch SET STORAGE EXTERNAL;
COMMENT ON TABLE %[1]s IS 'The state of walle outbox. It may hold rows that are not in the stream yet.';`

// fillState inserts the row. The lock keeps two relays from inserting one each.
const fillState = `LOCK %[1]s IN SHARE ROW EXCLUSIVE MODE;
INSERT INTO %[1]s (id, state) SELECT left(gen_random_uuid()::text, 8), '{}' WHERE NOT EXISTS (TABLE %[1]s)`

const stateQuery = `SELECT t IS NOT NULL, has_schema_privilege(to_regnamespace($2), 'CREATE'),
	coalesce(has_any_column_privilege(t, 'SELECT') AND has_any_column_privilege(t, 'UPDATE'), false),
	coalesce(has_any_column_privilege(t, 'INSERT'), false), coalesce(row_security_active(t), false)
FROM to_regclass($1) AS t`

// storedState is the column "state".
type storedState struct {
	relay.State
	SendsID bool `json:"sends_id,omitempty"` // the stream had a column for the id when the columns were last matched
}

// forgetID is the part of an UPDATE that clears SendsID.
const forgetID = "SET state = state - 'sends_id'"

// A record is the row of the state table. It is zero if there is none.
type record struct {
	id    string // distinguishes this outbox from one with the same name in another database
	text  string // the state as JSON
	state storedState
	batch relay.Batch
	stray *int64 // see checkIDs
}

// inspectState returns the state table's row. It fails if the role could not create or use the state table. It writes
// nothing.
func (s shape) inspectState(ctx context.Context, conn *pgx.Conn) (_ record, exists bool, err error) {
	var mayCreate, mayUse, mayInsert, filtered bool
	err = conn.QueryRow(ctx, stateQuery, s.state, s.schema).Scan(&exists, &mayCreate, &mayUse, &mayInsert, &filtered)
	denied := &problem{text: fmt.Sprintf("role %s may not use the state table %s", s.role, s.state),
		detail: "A restore may have changed its owner or its privileges.",
		hint:   fmt.Sprintf("In PostgreSQL, run: GRANT SELECT, INSERT, UPDATE ON %s TO %s", s.state, s.role)}
	switch {
	case err != nil, !exists && mayCreate:
		return record{}, false, err
	case !exists:
		return record{}, false, &problem{text: fmt.Sprintf("role %s may not create the state table %s", s.role, s.state),
			hint: fmt.Sprintf("Only the first start needs this. In PostgreSQL, run: GRANT CREATE ON SCHEMA %s TO %s", s.schema, s.role)}
	case filtered:
		return record{}, true, s.errRowSecurity(s.state)
	}
	r, err := s.readState(ctx, conn)
	mayWrite := mayUse && (r.id != "" || mayInsert)
	if client.Code(err) == codeDenied || (err == nil && !mayWrite) {
		err = denied
	}
	return r, true, err
}

func (s shape) readState(ctx context.Context, conn *pgx.Conn) (record, error) {
	rows, _ := conn.Query(ctx, "SELECT id, state::text, state, columns, batch, stray_id FROM "+s.state)
	r, err := pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) (r record, err error) {
		err = row.Scan(&r.id, &r.text, &r.state, &r.batch.Columns, &r.batch.Rows, &r.stray)
		return r, err
	})
	foreign := fmt.Sprintf("table %s is not a relay's state, which is one row", s.state)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return record{}, nil
	case errors.Is(err, pgx.ErrTooManyRows):
		return r, &problem{text: foreign, detail: "A relay may have started after its schema was restored, and before its data.",
			hint: "Keep only the restored row. If the other one has never had a stream, this deletes it. " +
				"In PostgreSQL, run: DELETE FROM " + s.state + " WHERE coalesce(state->>'stream_id', '') = ''"}
	case client.Code(err) == codeNoColumn:
		return r, &problem{text: foreign, hint: "Rename or drop it. The relay then creates a new one."}
	}
	return r, err
}

// ensureState creates the state table and its row, if they are missing.
func (t *table) ensureState() error {
	if t.stateID != "" {
		return nil
	}
	sql := fillState
	if !t.hasState {
		sql = createState + fillState
	}
	err := t.transact(func(ctx context.Context) error {
		_, err := t.conn.Exec(ctx, fmt.Sprintf(sql, t.state))
		switch client.Code(err) {
		case codeDuplicate, codeTableExists, codeTypeExists:
			return fmt.Errorf("another relay may just have created the state table: %v", err)
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.inspect(t.name)
}

// dumpersQuery lists the roles that can read all of outbox $1, if state table $2 is this role's and was never shared.
// If both tables have one owner, then that role's default privileges have applied to both.
const dumpersQuery = `SELECT coalesce(string_agg(DISTINCT reader.grantee::regrole::text, ', '), '')
FROM pg_class o, pg_class s, aclexplode(coalesce(o.relacl, acldefault('r', o.relowner))) AS reader
WHERE o.oid = to_regclass($1) AND s.oid = to_regclass($2) AND pg_get_userbyid(s.relowner) = current_user AND s.relowner <> o.relowner
	AND coalesce(s.relacl @> makeaclitem(s.relowner, s.relowner, 'REFERENCES', false), true)
	AND reader.privilege_type = 'SELECT' AND reader.grantee NOT IN (0, s.relowner)
	AND (NOT o.relrowsecurity OR reader.grantee = o.relowner OR reader.grantee IN (SELECT oid FROM pg_roles WHERE rolbypassrls))`

// shareState lets the roles that can dump the outbox dump the state table too, and returns them. They learn nothing
// new, since a batch has only rows of the outbox.
//
// shareState also revokes the relay's own REFERENCES privilege, which it never needs. pg_dump writes an owner's
// privileges only if they differ from the default. Without the revocation, the relay's role would have no privileges
// after pg_restore --no-owner. The missing privilege also records that the table was shared, so the relay does not undo
// an operator's later REVOKE.
func (t *table) shareState() (roles string, err error) {
	err = t.transact(func(ctx context.Context) error {
		if err := t.conn.QueryRow(ctx, dumpersQuery, t.name, t.state).Scan(&roles); err != nil || roles == "" {
			return err
		}
		_, err := t.conn.Exec(ctx, fmt.Sprintf("GRANT SELECT ON %s TO %s; REVOKE REFERENCES ON %[1]s FROM CURRENT_USER", t.state, roles))
		return err
	})
	return roles, err
}
