package instance

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// required returns the settings that the guarantees need. They go on the server's command line, which overrides
// configuration files and ALTER SYSTEM (P1).
func required(standbyName, feed string) []string {
	return []string{
		"synchronous_standby_names=" + standbyName,
		"synchronous_commit=on",
		"restart_after_crash=off", // it would show commits that the stream lacks (P3)
		"max_slot_wal_keep_size=-1",
		"fsync=on",
		"full_page_writes=on", // pg_rewind needs this and the next
		"wal_log_hints=on",
		"hot_standby=on",
		"primary_conninfo=" + feed,
		"primary_slot_name=",
		"wal_receiver_create_temp_slot=off",
		"restore_command=",
		"recovery_target_timeline=latest",
		// An earlier point-in-time recovery may have left its target in the files.
		"recovery_target=", "recovery_target_lsn=", "recovery_target_name=", "recovery_target_time=", "recovery_target_xid=",
		"recovery_min_apply_delay=0",
		"wal_retrieve_retry_interval=500ms", // a standby pauses this long between timelines
	}
}

// CheckSetting fails unless a user may pass this name=value.
func CheckSetting(setting string) error {
	name, _, ok := strings.Cut(setting, "=")
	if !ok || name == "" {
		return fmt.Errorf("%q does not have the form name=value", setting)
	}
	name = strings.ToLower(strings.ReplaceAll(name, "-", "_"))
	own := append(required("", ""), "port=", "data_directory=")
	if slices.ContainsFunc(own, func(s string) bool { return strings.HasPrefix(s, name+"=") }) {
		return fmt.Errorf("walle postgres has to set %s itself", name)
	}
	return nil
}

// arguments returns those of the program postgres, with further settings that override the user's.
func (in *Instance) arguments(settings ...string) []string {
	args := []string{"-D", in.Data}
	for _, s := range slices.Concat(in.Settings, settings, []string{"data_directory=" + in.Data}) {
		args = append(args, "-c", s)
	}
	return args
}

// setting returns a value from the user's configuration.
func (in *Instance) setting(ctx context.Context, name string) (string, error) {
	return output(in.Programs.command(ctx, "postgres", append([]string{"-C", name}, in.arguments()...)...))
}

// socketDirectories adds the private directory to the configured ones. Debian's default is writable only for the user
// postgres, and would keep anyone else from starting a server.
func (in *Instance) socketDirectories(ctx context.Context) (string, error) {
	const debian = "/var/run/postgresql"
	own := `"` + strings.ReplaceAll(in.private, `"`, `""`) + `"`
	configured, err := in.setting(ctx, "unix_socket_directories")
	if configured == "" || configured == debian && unix.Access(debian, unix.W_OK) != nil {
		return own, err
	}
	return configured + "," + own, err
}

// Host returns the host under which other machines most likely reach the server.
func (in *Instance) Host(ctx context.Context) (string, error) {
	list, err := in.setting(ctx, "listen_addresses")
	best := "localhost"
	for host := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		switch ip := net.ParseIP(host); {
		case host == "*" || ip.IsUnspecified():
			return os.Hostname()
		case host != "localhost" && !ip.IsLoopback():
			return host, nil
		}
		best = host
	}
	return best, err
}

// audit describes what weakens the guarantees, and ends other replication clients that pose as the synchronous standby.
const audit = `
SELECT format('%s for role %s in database %s: these commits can be lost', setting,
              coalesce(quote_ident(rolname), 'ALL'), coalesce(quote_ident(datname), 'ALL'))
  FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase,
       unnest(setconfig) AS setting
 WHERE setting ~* '^synchronous_commit=(off|local|false|no|0)$'
UNION ALL
SELECT format('synchronous_commit=%s for subscription %I: a failover can lose its rows', subsynccommit, subname)
  FROM pg_subscription WHERE subsynccommit ~* '^(off|local|false|no|0)$'
UNION ALL
SELECT format('%s in %s is ignored: walle postgres has to set it', name, sourcefile)
  FROM pg_file_settings WHERE lower(name) = ANY (string_to_array($1, ',')) AND setting <> current_setting(name, true)
UNION ALL
SELECT format('tablespace %I is not supported: base backups fail', spcname) FROM pg_tablespace WHERE spcname !~ '^pg_'
UNION ALL
SELECT format('the unused replication slot %I keeps WAL on this standby', slot_name)
  FROM pg_replication_slots WHERE NOT active AND NOT temporary AND pg_is_in_recovery()
UNION ALL
SELECT format('a replication client of role %I has used the name of the synchronous standby: commits can be lost%s',
              usename, CASE WHEN pg_terminate_backend(pid) THEN '; it was disconnected' END)
  FROM pg_stat_replication WHERE lower(application_name) = current_setting('synchronous_standby_names') AND $2::int NOT IN (0, pid)`

// Audit returns warnings about the server's configuration.
func (s *Server) Audit(ctx context.Context) (warnings []string, err error) {
	for _, setting := range s.raised {
		warnings = append(warnings, setting+" overrides a lower value, because a primary has run with it")
	}
	var names []string
	for _, setting := range required("", "") {
		name, _, _ := strings.Cut(setting, "=")
		names = append(names, name)
	}
	rows, err := s.query(ctx, audit, strings.Join(names, ","), fmt.Sprint(s.receiver.Load()))
	for _, row := range rows {
		warnings = append(warnings, string(row[0]))
	}
	return warnings, err
}
