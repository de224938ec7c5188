package instance

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// audit is a query that describes each setting that weakens the guarantees. It also disconnects other replication
// clients that pose as the synchronous standby.
const audit = `
SELECT format('%s for role %s in database %s: these commits can be lost', setting,
              coalesce(quote_ident(rolname), 'ALL'), coalesce(quote_ident(datname), 'ALL'))
  FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase,
       unnest(setconfig) AS setting
 WHERE setting ~* '^synchronous_commit=(off|local|false|no|0)$'
UNION ALL
SELECT format('%s in %s is ignored: walle postgres has to set it', name, sourcefile)
  FROM pg_file_settings WHERE lower(name) = ANY (string_to_array($1, ',')) AND setting <> current_setting(name, true)
UNION ALL
SELECT CASE WHEN context = 'postmaster' THEN format('the new value of %s is not in effect: use walle postgres restart --name', s.name)
            ELSE concat_ws(': ', format('line %s of ', f.sourceline) || f.sourcefile, error) END
  FROM pg_file_settings f LEFT JOIN pg_settings s ON s.name = lower(f.name)
 WHERE error IS NOT NULL AND coalesce(source, '') NOT IN ('command line', 'override')
UNION ALL
SELECT format('%s has changed since it was loaded: reload the configuration', path)
  FROM (SELECT sourcefile FROM pg_file_settings UNION VALUES (current_setting('hba_file')), (current_setting('ident_file'))) AS files (path)
 WHERE (pg_stat_file(path, true)).modification > pg_conf_load_time()
UNION ALL
SELECT format('tablespace %I is not supported: base backups fail', spcname) FROM pg_tablespace WHERE spcname !~ '^pg_'
UNION ALL
SELECT format('the unused replication slot %I keeps WAL without limit: if no client will return to it, run SELECT pg_drop_replication_slot(%L)',
              slot_name, slot_name)
  FROM pg_replication_slots WHERE NOT active AND NOT temporary AND restart_lsn IS NOT NULL
UNION ALL
SELECT 'hot_standby_feedback has no effect, so VACUUM can cancel queries on a standby: turn it off, and raise max_standby_streaming_delay'
 WHERE current_setting('hot_standby_feedback')::bool
UNION ALL
SELECT 'sync_replication_slots has no effect: slots do not follow a failover' WHERE current_setting('sync_replication_slots', true)::bool
UNION ALL
SELECT 'the database postgres is missing or closed, so the supervisor logs in again for each check: create or open it'
 WHERE current_database() <> 'postgres'
UNION ALL
` + invalidRules + `
UNION ALL
SELECT format('a replication client of role %I has used the name of the synchronous standby: commits can be lost%s',
              usename, CASE WHEN pg_terminate_backend(pid) THEN '; it was disconnected' END)
  FROM pg_stat_replication WHERE lower(application_name) = current_setting('synchronous_standby_names') AND $2::int NOT IN (0, pid)`

// Audit returns warnings about the server's configuration.
func (s *Server) Audit(ctx context.Context) (warnings []string, err error) {
	for _, setting := range s.raised {
		warnings = append(warnings, setting+" overrides a lower value, because a primary has run with it")
	}
	receiver := s.receiver.Load()
	rows, err := s.session.query(ctx, audit, strings.Join(requiredNames(), ","), fmt.Sprint(receiver))
	if s.receiver.Load() != receiver {
		return nil, errors.New("the synchronous standby has reconnected during the audit")
	}
	for _, row := range rows {
		warnings = append(warnings, string(row[0]))
	}
	return warnings, err
}

const invalidRules = `SELECT format('line %s of pg_hba.conf would keep PostgreSQL from starting', line_number)
  FROM pg_hba_file_rules WHERE error IS NOT NULL AND type IS NULL`

// CheckConfig fails if the configuration files are known to keep the next server from starting.
func (s *Server) CheckConfig(ctx context.Context) error {
	if err := s.in.checkWALLevel(ctx); err != nil { // this also parses all settings
		return err
	}
	if err := s.in.rehearseStart(ctx); err != nil {
		return err
	}
	// Ignore a failure of the query, because a restart may be just what cures it.
	if rows, _ := s.session.query(ctx, invalidRules); len(rows) > 0 {
		return errors.New(string(rows[0][0]))
	}
	return nil
}

// rehearseStart has PostgreSQL check its settings against each other, and load its libraries and certificates, without
// starting a server. PostgreSQL does that only after it has locked a data directory, and the running server has locked
// the real one. So PostgreSQL is given a second directory, which links to everything except the running server's lock
// file.
func (in *Instance) rehearseStart(ctx context.Context) error {
	// A sibling of the data directory, because relative paths may lead out of that directory.
	links := in.private + "-check"
	defer os.RemoveAll(links)
	files, err := os.ReadDir(in.Data)
	err = errors.Join(err, os.RemoveAll(links), os.Mkdir(links, 0o700))
	for _, f := range files {
		if err == nil && f.Name() != "postmaster.pid" {
			err = os.Symlink(in.path(f.Name()), filepath.Join(links, f.Name()))
		}
	}
	if err != nil {
		return err
	}
	args := slices.Concat([]string{"-C", "data_checksums"}, in.arguments(), []string{"-c", "data_directory=" + links})
	return run(in.Programs.command(ctx, "postgres", args...), nil)
}

// configuration is a query for the contents of the configuration files, whether or not the server has reloaded
// them. Later rows override earlier ones.
const configuration = `
SELECT lower(name), setting, seqno FROM pg_file_settings WHERE name IS NOT NULL
UNION ALL
SELECT 'pg_hba.conf', string_agg((type, database, user_name, address, netmask, auth_method, options)::text, ''), 0 FROM pg_hba_file_rules
UNION ALL
SELECT 'pg_ident.conf', string_agg((map_name, sys_name, pg_username)::text, ''), 0 FROM pg_ident_file_mappings
ORDER BY 3`

// ofMachine lists the settings that belong to one machine, and so are meant to differ between servers.
const ofMachine = "listen_addresses port unix_socket_directories cluster_name data_directory config_file hba_file ident_file " +
	"external_pid_file ssl_cert_file ssl_key_file"

// Digests returns a digest of each configured setting, and of the rules for logins. A value may hold a password,
// so the digests are deliberately too short to reveal it.
func (s *Server) Digests(ctx context.Context) (map[string]string, error) {
	digest := func(value []byte) string { return fmt.Sprintf("%04x", uint16(crc32.ChecksumIEEE(value))) }
	rows, err := s.session.query(ctx, configuration)
	digests := map[string]string{}
	for _, row := range rows {
		digests[string(row[0])] = digest(row[1])
	}
	for _, setting := range s.in.Settings {
		_, value, _ := strings.Cut(setting, "=")
		digests[nameOf(setting)] = digest([]byte(value))
	}
	for _, name := range append(requiredNames(), strings.Fields(ofMachine)...) {
		delete(digests, name)
	}
	return digests, err
}
