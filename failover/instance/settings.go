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
		"restart_after_crash=off", // a restarted server would show commits that the stream lacks (P3)
		"max_slot_wal_keep_size=-1",
		"fsync=on",
		"full_page_writes=on", // pg_rewind needs this setting and the next one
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

func requiredNames() (names []string) {
	for _, setting := range required("", "") {
		names = append(names, nameOf(setting))
	}
	return names
}

// nameOf returns the name in name=value, in its usual spelling.
func nameOf(setting string) string {
	name, _, _ := strings.Cut(setting, "=")
	return strings.ToLower(strings.ReplaceAll(name, "-", "_"))
}

// CheckSetting fails unless a user may pass this name=value.
func CheckSetting(setting string) error {
	name := nameOf(setting)
	if name == "" || !strings.Contains(setting, "=") {
		return fmt.Errorf("%q does not have the form name=value", setting)
	}
	if slices.Contains(append(requiredNames(), "port", "data_directory"), name) {
		return fmt.Errorf("walle postgres has to set %s itself", name)
	}
	return nil
}

// arguments returns the command line of the program postgres, with further settings that override the user's.
func (in *Instance) arguments(settings ...string) []string {
	args := []string{"-D", in.Data}
	for _, s := range slices.Concat(in.Settings, settings, []string{"data_directory=" + in.Data}) {
		args = append(args, "-c", s)
	}
	return args
}

// setting returns a value from the user's configuration.
func (in *Instance) setting(ctx context.Context, name string) (string, error) {
	for _, setting := range slices.Backward(in.Settings) {
		if _, value, _ := strings.Cut(setting, "="); nameOf(setting) == name {
			return value, nil
		}
	}
	return in.show(ctx, name)
}

// show has PostgreSQL parse the whole configuration, and print one value.
func (in *Instance) show(ctx context.Context, name string) (string, error) {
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
