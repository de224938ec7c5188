package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/size"
)

// commonFlags are the flags of both walle backup and walle restore.
type commonFlags struct {
	cluster  client.Flags
	endpoint string
	rate     size.Bytes
}

func (o *commonFlags) register(cmd *cobra.Command) {
	o.cluster.Register(cmd.Flags())
	output.Register(cmd.Flags())
	cmd.Flags().Var(&o.rate, "max-rate",
		"how much data to copy in a second, such as 20MB, to leave room for other work (default: no limit)")
	cmd.Flags().StringVar(&o.endpoint, "endpoint", "", "`URL` of the store, for a location that begins with s3://")
}

type backupFlags struct {
	commonFlags
	prune          bool
	keep           period
	acceptRollback string
	startAnew      bool
}

// Command returns the command walle backup.
func Command(program string) *cobra.Command {
	var o backupFlags
	cmd := &cobra.Command{
		Use:   "backup [flags] DESTINATION",
		Short: "Back up the streams and roles of a running cluster, or what is new since the last time",
		Long: `Write all streams and roles to DESTINATION, while the cluster stays in use. The backup has
everything that was acknowledged before the command began.

Each run adds to the history in DESTINATION, and copies only the new entries. What the cluster
trims, drops or renames stays there, and walle restore --until brings it back. Only
--prune removes it. Each run also rereads some old files, and replaces damaged ones.

If the command is interrupted or killed, run it again: it continues where it stopped.

A backup has the password verifiers of all roles. Protect it like a data directory.
` + place.Help,
		Example: `  walle backup /mnt/backup/walle
  walle backup --prune --keep 30d /mnt/backup/walle
  walle backup --dsn postgres://backup@10.0.0.1:7432,10.0.0.2:7432/walle s3://backups/walle`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && isVerb(args[0]) {
				return fmt.Errorf("walle backup has no subcommand %q. Use walle restore SOURCE --list, "+
					"walle verify --backup SOURCE, or walle backup --prune --keep 30d DESTINATION. "+
					"For a directory of that name write ./%[1]s", args[0])
			}
			return onePlace(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return o.backup(cmd, args[0], program) },
	}
	o.register(cmd)
	cmd.Flags().BoolVar(&o.prune, "prune", false,
		"afterwards remove the history that is older than --keep")
	cmd.Flags().Var(&o.keep, "keep", "how far back --prune leaves every time restorable, such as 30d, 4w or 12h; 0 keeps only this backup")
	cmd.Flags().StringVar(&o.acceptRollback, "accept-rollback", "",
		"go on although the cluster lacks entries of the backup; the refusal or warning shows the `token`")
	cmd.Flags().BoolVar(&o.startAnew, "start-anew", false,
		"go on although the directory no longer has the backups that were written there")
	return cmd
}

// verbs are what people try as subcommands, because other backup programs have them.
var verbs = []string{"check", "create", "delete", "describe", "forget", "help", "history", "info", "init", "inspect",
	"list", "ls", "prune", "remove", "restore", "rm", "run", "show", "snapshots", "start", "status", "verify"}

// isVerb reports whether an argument is more likely meant as a subcommand than as a directory.
func isVerb(arg string) bool {
	_, err := os.Stat(filepath.Join(arg, formatName))
	return slices.Contains(verbs, arg) && err != nil
}

func onePlace(cmd *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return fmt.Errorf("%s needs one argument: a directory, or s3://BUCKET/PREFIX", cmd.Name())
	}
	return nil
}

func (o *backupFlags) backup(cmd *cobra.Command, name, program string) error {
	hasKeep := cmd.Flags().Changed("keep")
	if hasKeep && !o.prune {
		return errors.New("--keep needs --prune")
	}
	ctx, bar := cmd.Context(), terminal.NewBar(cmd.ErrOrStderr())
	if err := checkDestination(name, o.endpoint); err != nil {
		return err
	}
	c, err := connect(ctx, o.cluster, bar.Line)
	if err != nil {
		return err
	}
	defer c.close(ctx)
	directory, err := checkVolume(ctx, c, name, o.startAnew)
	if err != nil {
		return c.explain(err)
	}
	p, err := place.Open(ctx, name, place.Options{Endpoint: o.endpoint, Create: true, Notify: bar.Line})
	if err != nil {
		return err
	}
	unlock, err := p.Lock(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", p, err)
	}
	defer unlock()
	r := &run{place: p, cluster: c, bar: bar, pace: pace{limit: int64(o.rate)}, program: program,
		prune: o.prune && hasKeep, keep: time.Duration(o.keep), acceptRollback: o.acceptRollback, directory: directory}
	err = c.Do(ctx, func() error { return r.backup(ctx) })
	bar.Clear()
	if ctx.Err() != nil {
		return errors.New("interrupted. The same command continues from here")
	}
	if err != nil {
		return c.explain(err)
	}
	// Fail only after the backup, so that this mistake does not stop a scheduled job from making backups.
	if o.prune && !hasKeep {
		return errors.New("the backup is written, but nothing was pruned: --prune needs --keep, such as --keep 30d. " +
			"--keep 0 removes all earlier backups, with the last copy of whatever was dropped or trimmed")
	}
	s := r.summary
	text := fmt.Sprintf("%s in %s; %s new (%.1f MB)", streamsAre(s.streams), p,
		plural.Count(s.entries, "entry was", "entries were"), float64(s.bytes)/1e6)
	result := map[string]any{"place": fmt.Sprint(p), "streams": s.streams, "new_entries": s.entries, "new_bytes": s.bytes}
	if o.prune {
		result["pruned_backups"], result["pruned_files"] = s.records, s.files
		text += fmt.Sprintf("; pruned %s and %s", count(s.records, "earlier backup"), count(s.files, "file"))
	}
	return output.New(cmd).Result(result, text)
}

func streamsAre(n int) string { return plural.Count(n, "stream is", "streams are") }

// explain adds advice to an error if the session's node has gone away.
func (c *cluster) explain(err error) error {
	err = client.Explain(err)
	if c.IsClosed() {
		err = fmt.Errorf("%w\nThe session has ended. "+
			"The same command continues, on another node if --dsn has several", err)
	}
	return err
}

// period is the value of --keep. It has no unit m, because reading months as minutes would delete the history.
type period time.Duration

var (
	periodForm  = regexp.MustCompile(`^(\d{1,5}) ?([a-z]+)$`)
	periodUnits = map[string]time.Duration{
		"ms": time.Millisecond, "s": time.Second, "min": time.Minute, "h": time.Hour, "d": day, "w": 7 * day,
	}
)

const (
	day       = 24 * time.Hour
	periodMax = 100 * 366 * day
)

func (p *period) Set(text string) error {
	if text == "0" {
		text = "0s"
	}
	m := periodForm.FindStringSubmatch(text)
	if m == nil || periodUnits[m[2]] == 0 {
		return errors.New("write a whole number and one of the units s, min, h, d and w, such as 30d")
	}
	n, _ := strconv.Atoi(m[1]) // cannot fail: m[1] is all digits
	unit := periodUnits[m[2]]
	*p = period(min(time.Duration(n), periodMax/unit) * unit)
	return nil
}

func (p *period) Type() string { return "period" }

func (p *period) String() string {
	if *p == 0 {
		return ""
	}
	return time.Duration(*p).String()
}
