package pgrig

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
)

const poolerConfig = `[databases]
%s
[pgbouncer]
pool_mode = session
auth_type = any
listen_addr = %s
listen_port = %s
unix_socket_dir =
ignore_startup_parameters = extra_float_digits,read_consistency,statement_timeout,idle_session_timeout,lock_timeout,heartbeat_interval
`

// Pooler writes a configuration of PgBouncer into dir, and returns the arguments that make PgBouncer listen at addr.
// Each database is a line such as "walle = host=127.0.0.1 port=7432 user=app".
func Pooler(dir, addr string, databases ...string) (args []string, err error) {
	if os.Geteuid() == 0 {
		args = []string{"-u", "nobody"}
	}
	host, port, _ := net.SplitHostPort(addr)
	file := filepath.Join(dir, "pgbouncer.ini")
	return append(args, file), os.WriteFile(file, fmt.Appendf(nil, poolerConfig, strings.Join(databases, "\n"), host, port), 0o644)
}
