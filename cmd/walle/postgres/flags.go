package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/internal/units"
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
	set.StringVar(&f.bin, "bin", "", "the `directory` of PostgreSQL's programs (default: those of the database's version)")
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
	if f.Programs, err = instance.FindPrograms(cmd.Context(), f.bin, f.Data); err != nil {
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
	first, err := readPassword(f.passwordFile)
	f.Password = func() string {
		if info, err := os.Stat(f.passwordFile); err != nil || !info.Mode().IsRegular() {
			return first // a pipe can be read only once
		}
		current, _ := readPassword(f.passwordFile) // the file may be half written
		return cmp.Or(current, first)
	}
	return err
}

func readPassword(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	password := strings.TrimRight(string(text), "\r\n")
	if password == "" || strings.Contains(password, "\n") {
		return "", fmt.Errorf("--password-file: %s must have exactly one line", file)
	}
	return password, nil
}

const day = 24 * time.Hour

// period is a flag for a duration that may also be a number of days.
type period time.Duration

func (p *period) Set(text string) error {
	d, err := time.ParseDuration(strings.Replace(text, "min", "m", 1))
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

// keepPeriod is a period after which backups are deleted, so its unit has to be clear.
type keepPeriod struct{ *period }

func (p keepPeriod) Set(text string) error {
	if units.IsAmbiguous(text) {
		return errors.New("m may be meant as minutes or months; write 6min, or days such as 180d")
	}
	return p.period.Set(text)
}
