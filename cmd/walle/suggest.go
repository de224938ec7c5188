package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// knownCommand returns an error if the first argument is not a command. The error suggests
// similar names.
func knownCommand(root *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return fmt.Errorf("unknown command %q for %q%s", args[0], root.CommandPath(), didYouMean("", alike(root, args[0])))
}

// blameCommand replaces an error about an unknown flag with one about the command, if the command is unknown too. cobra
// reports the flag first, although the flag may be valid for the command that the user has mistyped.
func blameCommand(root *cobra.Command, args []string, err error) error {
	if _, unknownFlag := errors.AsType[*pflag.NotExistError](err); !unknownFlag {
		return err
	}
	group, rest, _ := root.Find(args) // cobra has just made the same call successfully
	group.FParseErrWhitelist.UnknownFlags = true
	takesArgument := group.ValidateArgs([]string{"name"}) == nil
	if !group.HasSubCommands() || takesArgument || group.ParseFlags(rest) != nil {
		return err
	}
	return cmp.Or(knownCommand(group, group.Flags().Args()), err)
}

// withSubcommands sets up a command that only groups subcommands. That command then prints its help, or suggests a
// subcommand.
func withSubcommands(cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.RunE = knownCommand, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	return cmd
}

// noAddressArgument refuses the URL of a cluster where a file or a stream is expected. The command would otherwise use
// the URL, including its password, as a name. Arguments after -- are taken as they are.
func noAddressArgument(cmd *cobra.Command, args []string) error {
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args = args[:dash]
	}
	if cmd.Name() == "sql" || cmd.Flags().Lookup("dsn") == nil || !slices.ContainsFunc(args, client.IsURL) {
		return nil // psql itself takes a URL as an argument
	}
	return cmd.FlagErrorFunc()(cmd, errors.New("the address of the cluster goes after --dsn"))
}

// flagError adds similar names to an error about an unknown flag.
func flagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return err
	}
	return fmt.Errorf("%w%s", err, didYouMean("--", alike(flagNames(cmd), unknown.GetSpecifiedName())))
}

// flagNames returns a command with a subcommand for each flag of cmd, because cobra
// compares only the names of commands.
func flagNames(cmd *cobra.Command) *cobra.Command {
	names := new(cobra.Command)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		names.AddCommand(&cobra.Command{Use: f.Name, Run: func(*cobra.Command, []string) {}})
	})
	return names
}

// alike lists the subcommands of cmd whose names differ from name by one or two typing
// errors, or begin with it.
func alike(cmd *cobra.Command, name string) []string {
	cmd.SuggestionsMinimumDistance = 2
	return slices.Sorted(slices.Values(cmd.SuggestionsFor(name)))
}

func didYouMean(prefix string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "; did you mean " + prefix + strings.Join(names, " or "+prefix) + "?"
}
