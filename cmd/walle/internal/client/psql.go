package client

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// psqlDefaults are the default values for psql's environment variables.
var psqlDefaults = map[string]string{
	"PGHOST": "127.0.0.1", "PGPORT": defaultPort, "PGUSER": superuser, "PGDATABASE": database,
	"PGCONNECT_TIMEOUT": strconv.Itoa(int(Timeout.Seconds())), // libpq would wait for a frozen host for ever
}

// PsqlConfig is Config with the defaults of Psql, so that both reach the same node as the same role. Notices of
// severity WARNING go to the function warning, and all others to the function notice.
func (f Flags) PsqlConfig(notice, warning func(string)) (*pgx.ConnConfig, error) {
	defaults := parameters{}
	for _, keyword := range []string{"host", "port", "user", "dbname"} {
		defaults[keyword] = psqlDefaults[variableOf(keyword)]
	}
	cfg, err := f.config(defaults, nil)
	if err != nil {
		return nil, err
	}
	if style := os.Getenv("PGDATESTYLE"); style != "" && cfg.RuntimeParams["datestyle"] == "" { // pgx ignores it
		cfg.RuntimeParams["datestyle"] = style
	}
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.Severity == "WARNING" {
			warning(f.noticeText(n))
		} else {
			notice(f.noticeText(n))
		}
	}
	return cfg, nil
}

// Psql returns the arguments and the additional environment variables with which psql connects as the flags say.
// The arguments contain no password, since every user of the machine can read them.
func (f Flags) Psql(ctx context.Context) (args []string, env map[string]string, err error) {
	given, secure, err := f.parse()
	if err != nil {
		return nil, nil, err
	}
	env = make(map[string]string)
	for name, value := range psqlDefaults {
		if os.Getenv(name) == "" {
			env[name] = value
		}
	}
	// Pass these as variables, so that they also apply if an option of psql names the database.
	for keyword, value := range secure {
		env[variableOf(keyword)] = value
	}
	if given["password"] != "" {
		env["PGPASSWORD"] = given["password"]
	}
	if given["sslpassword"] != "" {
		if env["PGSERVICEFILE"], err = passphraseService(given); err != nil {
			return nil, nil, err
		}
		env["PGSERVICE"] = "walle"
	}
	if f.findsOnlyCutOff(ctx) {
		delete(given, "target_session_attrs")
		env["PGTARGETSESSIONATTRS"] = "any"
	}
	delete(given, "password")
	delete(given, "sslpassword")
	if len(given) > 0 {
		args = []string{"--dbname", given.conninfo()}
	}
	return args, env, nil
}

// passphraseService returns the path of a service file that holds the passphrase of the client's key, because libpq
// has no environment variable for it. The file is unlinked, and psql inherits its descriptor.
func passphraseService(given parameters) (path string, err error) {
	if given.get("service") != "" || strings.Contains(given["sslpassword"], "\n") {
		return "", errors.New("--dsn: put sslpassword into the service file")
	}
	file, err := os.CreateTemp("", "walle-service-")
	if err != nil {
		return "", err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil {
		return "", err
	}
	if _, err := file.WriteAt([]byte("[walle]\nsslpassword="+given["sslpassword"]+"\n"), 0); err != nil {
		return "", err
	}
	inherited, err := syscall.Dup(int(file.Fd())) // a duplicate stays open across exec
	return "/dev/fd/" + strconv.Itoa(inherited), err
}
