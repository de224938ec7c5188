package postgres

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/postgres/instance"
)

// instanceFlags describe the PostgreSQL on this machine.
type instanceFlags struct {
	instance.Config
	bin, passwordFile string
}

func (f *instanceFlags) register(cmd *cobra.Command) {
	f.Port = 5432
	set := cmd.Flags()
	set.StringVar(&f.Data, "data", "", "PostgreSQL's data `directory` (required)")
	set.StringVar(&f.bin, "bin", "", "the `directory` of PostgreSQL's programs (default: from PATH, or the newest installed)")
	set.StringVar(&f.Superuser, "superuser", "", "PostgreSQL's superuser `role` (default: this user's name)")
	set.StringArrayVarP(&f.Settings, "set", "c", nil, "a setting of PostgreSQL, as `name=value`; may be repeated")
}

func (f *instanceFlags) open(cmd *cobra.Command) (*instance.Instance, error) {
	if f.Data == "" {
		return nil, errors.New("name PostgreSQL's data directory with --data")
	}
	for _, setting := range f.Settings {
		if err := instance.CheckSetting(setting); err != nil {
			return nil, fmt.Errorf("--set: %w", err)
		}
	}
	if os.Geteuid() == 0 {
		return nil, errors.New("PostgreSQL does not run as root: run this command as another user, such as postgres")
	}
	if err := f.readCredentials(); err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	f.Guard, f.Output = []string{self, "postgres", guardName}, cmd.ErrOrStderr()
	if f.Programs, err = instance.FindPrograms(cmd.Context(), f.bin); err != nil {
		return nil, err
	}
	return instance.Open(f.Config)
}

func (f *instanceFlags) readCredentials() error {
	if f.Superuser == "" {
		me, err := user.Current()
		if err != nil {
			return fmt.Errorf("set --superuser: %w", err)
		}
		f.Superuser = me.Username
	}
	if f.passwordFile == "" {
		return nil
	}
	text, err := os.ReadFile(f.passwordFile)
	if err != nil {
		return fmt.Errorf("--password-file: %w", err)
	}
	if f.Password = strings.TrimRight(string(text), "\r\n"); f.Password == "" || strings.Contains(f.Password, "\n") {
		return fmt.Errorf("--password-file: %s must have exactly one line", f.passwordFile)
	}
	return nil
}

const day = 24 * time.Hour

// period is a flag for a duration that may also be a number of days.
type period time.Duration

func (p *period) Set(text string) error {
	d, err := time.ParseDuration(text)
	if number, ok := strings.CutSuffix(text, "d"); ok {
		var days uint64
		days, err = strconv.ParseUint(number, 10, 16)
		d = time.Duration(days) * day
	}
	if err != nil || d < 0 {
		return errors.New("expected a duration such as 12h or 30d")
	}
	*p = period(d)
	return nil
}

func (p *period) String() string {
	if d := time.Duration(*p); d%day != 0 {
		return d.String()
	}
	return fmt.Sprintf("%dd", time.Duration(*p)/day)
}

func (*period) Type() string { return "duration" }
