package stream

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/internal/quote"
)

// alteration is what walle stream alter changes. It either sets options or resets them, never both, so that a single
// statement makes the whole change atomically.
type alteration struct {
	set   Options
	reset []string
}

func alterCommand(cluster *client.Flags) *cobra.Command {
	var a alteration
	cmd := &cobra.Command{
		Use:   "alter STREAM",
		Short: "Change the options of a stream",
		Long: `Set options of a stream, or reset them to their defaults. The others stay as they
are. A retention may delete entries at once, so the command asks first; without a
terminal it then needs --yes.`,
		Example: `  walle stream alter orders --retention 30d --lease 5s
  walle stream alter orders --with metrics=true
  walle stream alter orders --reset retention,retention-bytes`,
		Args: func(cmd *cobra.Command, args []string) (err error) {
			switch a.set, err = GivenOptions(cmd.Flags(), optionFlags...); {
			case err != nil:
				return err
			case len(a.set) == 0 && len(a.reset) == 0:
				return errors.New("give an option to change; walle stream alter --help lists them")
			case len(a.set) > 0 && len(a.reset) > 0:
				return errors.New("--reset cannot be combined with options to set; use two commands")
			}
			return OneName(cmd, args)
		},
		ValidArgsFunction: Complete,
		RunE:              action(a.run).on(cluster),
	}
	registerOptions(cmd.Flags())
	cmd.Flags().StringSliceVar(&a.reset, "reset", nil, "give these `options` their defaults")
	output.RegisterYes(cmd)
	return cmd
}

func (a *alteration) run(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	if err := a.confirmRetention(cmd, conn, name); err != nil {
		return err
	}
	if _, err := conn.Exec(cmd.Context(), "ALTER STREAM "+SQL(name)+" "+SetOrReset(a.set, a.reset)); err != nil {
		return err
	}
	return output.New(cmd).Result(map[string]any{"stream": name, "altered": true}, "altered stream "+quote.Word(name))
}

// SetOrReset returns the SET or RESET clause of an ALTER statement, for the given options.
func SetOrReset(set Options, reset []string) string {
	if len(set) > 0 {
		return "SET " + set.SQL()
	}
	var names []string
	for _, name := range reset {
		names = append(names, pgx.Identifier{optionName(name)}.Sanitize())
	}
	return "RESET (" + strings.Join(names, ", ") + ")"
}

// confirmRetention asks for confirmation before a retention limit is set. It asks even for an empty stream. A script
// that lacks --yes then fails when it is first tested, and not only once the stream has entries.
func (a *alteration) confirmRetention(cmd *cobra.Command, conn *pgx.Conn, name string) error {
	var limits []string
	for _, o := range a.set {
		if strings.HasPrefix(o.name, "retention") && o.value != "-1" {
			limits = append(limits, o.name+" = "+o.value)
		}
	}
	if len(limits) == 0 {
		return nil
	}
	e, err := findExtent(cmd, conn, name)
	if err != nil {
		return err
	}
	deed := fmt.Sprintf("delete all entries of stream %q beyond %s", name, strings.Join(limits, " or "))
	return e.confirm(cmd, conn, deed, func() (string, error) { return ", now and in future", nil })
}
