package reference

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestWrite fails where a page lacks a part of the help, takes plain text for markup, or shows what is hidden.
func TestWrite(t *testing.T) {
	run := func(*cobra.Command, []string) {}
	root := &cobra.Command{Use: "walle"}
	root.PersistentFlags().String("dsn", "", "the cluster's `address`")
	work := &cobra.Command{Use: "work CONSUMER", Short: "Run jobs", Run: run, Example: "  walle work a*",
		Long: "Give --jobs <n> or *, as docs/concepts.md says:\n  0  done\n  1  failed\nThat is all."}
	work.Flags().IntP("jobs", "j", 1, "the `number` of jobs")
	work.Flags().Bool("secret", false, "")
	work.Flag("secret").Hidden = true
	root.AddCommand(work, &cobra.Command{Use: "secret", Hidden: true, Run: run})

	dir := t.TempDir()
	if err := Write(root, dir); err != nil {
		t.Fatal(err)
	}
	for name, parts := range map[string][]string{
		"walle.md": {"- [walle work](walle_work.md): Run jobs\n"},
		"walle_work.md": {
			"\n    walle work CONSUMER [flags]\n",
			"Give `--jobs` &lt;n> or \\*, as [docs/concepts.md](../concepts.md) says:\n\n    0  done\n    1  failed\n\nThat",
			"\n    walle work a*\n",
			"`-j, --jobs number`\n\nthe number of jobs (default 1)\n",
			"`--dsn address`\n\nthe cluster's address\n",
		},
	} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || strings.Contains(string(text), "secret") {
			t.Fatalf("%s: %v\n%s", name, err, text)
		}
		for _, part := range parts {
			if !strings.Contains(string(text), part) {
				t.Errorf("%s lacks %q:\n%s", name, part, text)
			}
		}
	}
}
