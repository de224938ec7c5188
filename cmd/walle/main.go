// Command walle runs a node of WALLE, or a whole cluster to try it out.
//
// To test it: go test ./cmd/walle
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/backup"
	"github.com/walle-log/walle/cmd/walle/bench"
	"github.com/walle-log/walle/cmd/walle/console"
	"github.com/walle-log/walle/cmd/walle/consumers"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/exit"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/lead"
	"github.com/walle-log/walle/cmd/walle/load"
	"github.com/walle-log/walle/cmd/walle/outbox"
	"github.com/walle-log/walle/cmd/walle/postgres"
	"github.com/walle-log/walle/cmd/walle/publish"
	"github.com/walle-log/walle/cmd/walle/recovery"
	"github.com/walle-log/walle/cmd/walle/schema"
	"github.com/walle-log/walle/cmd/walle/scripts"
	"github.com/walle-log/walle/cmd/walle/status"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/cmd/walle/tail"
	"github.com/walle-log/walle/cmd/walle/verify"
	"github.com/walle-log/walle/cmd/walle/work"
	"github.com/walle-log/walle/cmd/walle/writers"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/server"
	"github.com/walle-log/walle/server/budget"
)

// Exit codes.
const (
	exitOK      = 0
	exitRefused = 1 // the node did not start, or the command line is wrong
	exitFatal   = 3 // the storage failed; acknowledged entries are safe on the other replicas

	exitNoReader = 128 + int(syscall.SIGPIPE) // what a shell reports if a write finds the pipe closed
)

func main() {
	// These commands run a user's program, which must inherit the user's own umask.
	runners := []string{"lead", "work", lead.GuardName}
	if len(os.Args) < 2 || !slices.Contains(runners, os.Args[1]) {
		syscall.Umask(0o027 | syscall.Umask(0o077)) // other users must not read entries, nor copies of their files
	}
	budget.PadHeap()
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// run executes a command line and returns the exit code. The first SIGINT or SIGTERM ends the command cleanly, and a
// second signal ends it at once.
func run(args []string, stdout, stderr io.Writer) int {
	ctx, stop := interrupt.Context()
	defer stop()

	root := rootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := blameCommand(root, args, root.ExecuteContext(ctx))
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, output.ErrNoReader):
		return exitNoReader
	}
	coded, hasCode := errors.AsType[*exit.Error](err)
	if hasCode && coded.Err == nil {
		return coded.Code
	}
	fmt.Fprintf(stderr, "walle: %s\n", quote.Lines(client.Redact(err.Error(), args)))
	var fatal *server.FatalError
	switch {
	case hasCode:
		return coded.Code
	case errors.Is(err, datadir.ErrGone):
		fmt.Fprintln(stderr, "walle: stopped: if the directory was only moved, start the node there. Otherwise replace the node: see docs/operations/nodes.md")
		return exitFatal
	case errors.As(err, &fatal):
		fmt.Fprintln(stderr, "walle: stopped: nothing has been acknowledged since, and nothing that was acknowledged is lost")
		return exitFatal
	}
	return exitRefused
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "walle",
		Short: "A replicated write-ahead log with leader election, for PostgreSQL clients",
		Long: `WALLE keeps streams of entries on several nodes. An application claims a
stream, appends to it, and reads it back, with any PostgreSQL client. Every
append that is acknowledged is on disk at a majority of the stream's replicas.`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version(),
	}
	root.SetVersionTemplate("walle {{.Version}}\n")
	root.SetFlagErrorFunc(flagError)
	root.PersistentPreRunE = noAddressArgument
	addGroup(root, "Try it:", demoCommand(), sqlCommand())
	addGroup(root, "Work with streams:",
		withSubcommands(stream.Command()),
		publish.Command(),
		tail.Command(),
		load.Command(),
		outbox.Command(),
		withSubcommands(consumers.Command()),
		work.Command(),
		schema.Command(),
		scripts.Command(),
	)
	addGroup(root, "Elect a leader:", lead.Command(), writers.Command(), postgres.Command())
	addGroup(root, "Watch a cluster:",
		status.Command(),
		console.Command(version()),
		bench.Command(version()),
	)
	addGroup(root, "Run a cluster:", startCommand(), withSubcommands(nodeCommand()), withSubcommands(certCommand()))
	addGroup(root, "Protect the data:",
		backup.Command(version()), backup.RestoreCommand(), verify.Command(), recovery.Command(version()))
	root.AddCommand(versionCommand(), manCommand(), lead.GuardCommand())
	readDecimal(root)
	return withSubcommands(root)
}

// addGroup adds commands that the help lists under a title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
		root.AddCommand(cmd)
	}
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "walle %s\n", version())
			return err
		},
	}
}
