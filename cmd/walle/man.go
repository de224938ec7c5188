package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/walle-log/walle/cmd/walle/reference"
)

// manCommand returns a command for packagers. SOURCE_DATE_EPOCH sets the date of the
// pages.
func manCommand() *cobra.Command {
	var markdown bool
	cmd := &cobra.Command{
		Use:    "man DIR",
		Short:  "Write the manual pages of all commands into a directory",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := cmd.Root()
			if markdown {
				return reference.Write(root, args[0])
			}
			root.DisableAutoGenTag = true
			return doc.GenManTree(root, &doc.GenManHeader{Title: "WALLE", Section: "1", Source: fmt.Sprintf("walle %s", version()), Manual: "WALLE"}, args[0])
		},
	}
	cmd.Flags().BoolVar(&markdown, "markdown", false, "write Markdown, for the manual's site")
	return cmd
}
