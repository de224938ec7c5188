// Package reference writes the help of all commands as Markdown, for the manual's site.
//
// Cobra's own generator copies descriptions unescaped, so that their tables collapse into paragraphs. It also prints
// the flags as one wide block, which cannot be read on a phone.
//
// To test it: go test ./cmd/walle/reference
package reference

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Write writes a page for cmd into dir, and one for each command below it that the help lists.
func Write(cmd *cobra.Command, dir string) error {
	for _, sub := range subcommands(cmd) {
		if err := Write(sub, dir); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, fileName(cmd)), []byte(page(cmd)), 0o644)
}

func subcommands(cmd *cobra.Command) (listed []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			listed = append(listed, sub)
		}
	}
	return listed
}

func fileName(cmd *cobra.Command) string {
	return strings.ReplaceAll(cmd.CommandPath(), " ", "_") + ".md"
}

func page(cmd *cobra.Command) string {
	cmd.InitDefaultVersionFlag() // cobra adds it only to the command that runs
	flags := flagList(cmd.LocalFlags()) + flagList(cmd.InheritedFlags())
	var commands strings.Builder
	for _, sub := range subcommands(cmd) {
		fmt.Fprintf(&commands, "- [%s](%s): %s\n", sub.CommandPath(), fileName(sub), prose(sub.Short))
	}
	return fmt.Sprintf("# %s\n\n%s.\n\n    %s\n\n%s", cmd.CommandPath(), prose(cmd.Short), cmd.UseLine(), blocks(cmd.Long)) +
		section("Examples", blocks(cmd.Example)) + section("Commands", commands.String()) + section("Flags", flags)
}

func section(title, body string) string {
	if body == "" {
		return ""
	}
	return "\n\n## " + title + "\n\n" + body
}

// flagList gives each flag a heading, so that the search leads to it. It uses the flag's line of the help, because only
// pflag knows which defaults are worth printing.
func flagList(flags *pflag.FlagSet) string {
	var list strings.Builder
	flags.VisitAll(func(flag *pflag.Flag) {
		if flag.Hidden || flag.Name == "help" {
			return
		}
		var alone pflag.FlagSet
		alone.AddFlag(flag)
		name, usage, _ := strings.Cut(strings.TrimSpace(alone.FlagUsages()), "  ")
		fmt.Fprintf(&list, "#### `%s`\n\n%s\n\n", name, prose(strings.Join(strings.Fields(usage), " ")))
	})
	return list.String()
}

// blocks converts a text for the terminal. Indented lines are examples or tables, and become code.
func blocks(text string) string {
	var out strings.Builder
	inCode := false
	for line := range strings.Lines(text) {
		line = strings.Replace(line, "\t", "  ", 1)
		indented := strings.HasPrefix(line, "  ")
		if indented != inCode {
			out.WriteString("\n")
		}
		inCode = indented
		if indented {
			out.WriteString("  " + line)
		} else {
			out.WriteString(prose(line))
		}
	}
	return out.String()
}

var (
	markup     = strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "[", `\[`, "`", "\\`", "<", "&lt;", "&", "&amp;")
	flagName   = regexp.MustCompile(`\B--[a-z][a-z0-9-]*`)
	manualPage = regexp.MustCompile(`\bdocs/([a-z0-9/-]+\.md)`)
)

// prose escapes plain text, marks the flags in it as code, and links the pages of the manual that it names.
func prose(text string) string {
	text = flagName.ReplaceAllString(markup.Replace(text), "`$0`")
	return manualPage.ReplaceAllString(text, "[$0](../$1)")
}
