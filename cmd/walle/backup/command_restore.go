package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/backup/erase"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/replication"
)

type restoreFlags struct {
	commonFlags
	streams     []string
	as          string
	from        uint64
	until       string
	list        bool
	noRetention bool
	noRoles     bool
	withRoles   bool
	fromArchive bool
	timeline    string
	toArchive   bool
	tiers       tiers
	erase       erase.Request
}

// RestoreCommand returns the command walle restore.
func RestoreCommand() *cobra.Command {
	var o restoreFlags
	cmd := &cobra.Command{
		Use:   "restore [flags] SOURCE",
		Short: "Restore streams and roles from a backup, or streams from an archive",
		Long: `Create the roles and streams of a backup in a running cluster, with their options, owners
and grants. Entries keep their ids, terms and times. Streams and roles that exist stay as
they are.

Without --until, you get the moment at which the newest backup began. With it, streams have the
names and entries that they had at that time, including those that were trimmed, dropped or
renamed since. --list shows what can be restored.

Roles and the cluster's options are restored only into a new cluster without streams.

SOURCE may also be a cluster's archive. That has the archived entries of its streams, but no
newer ones, and no roles or consumers. If the cluster of --dsn has an archive of its own, the
entries of archived streams go there, and need no space on the nodes.

--erase replaces values in the chosen entries of one stream, clears their dropped columns, and
leaves out all errors of its workers. The original stream and SOURCE keep the old values:
` + eraseGuide + ` tells how to swap the streams, and how to remove every copy.

A stream appears under its name when all its entries are there. If the command is
interrupted or killed, run it again: it continues with the streams that are missing.
` + place.Help,
		Example: `  walle restore /mnt/backup/walle
  walle restore /mnt/backup/walle --list
  walle restore /mnt/backup/walle --until '2026-01-01 12:00+00'
  walle restore /mnt/backup/walle --stream orders --as orders2 --until 1234
  walle restore /mnt/backup/walle --stream orders --as history --from 1
  walle restore /mnt/backup/walle --stream orders --as orders_new --erase email --erase-key c7
  walle restore s3://bucket/archive`,
		Args: onePlace,
		RunE: func(cmd *cobra.Command, args []string) error { return o.restore(cmd, args[0]) },
	}
	o.register(cmd)
	f := cmd.Flags()
	f.StringArrayVar(&o.streams, "stream", nil,
		"restore only the stream `NAME`, even if it was dropped or renamed, and no roles; may be repeated")
	f.StringVar(&o.as, "as", "", "restore the stream under another `name`")
	f.Uint64Var(&o.from, "from", 0, "begin the stream with this `entry_id`, even if it had been trimmed")
	f.StringVar(&o.until, "until", "",
		"restore the state at a `time or entry_id`. Entries that were appended together are never split")
	f.BoolVar(&o.list, "list", false,
		"only list the backups and streams in SOURCE; with --from, --until or --erase, what would be restored")
	f.BoolVar(&o.noRetention, "no-retention", false,
		"leave out the retention of all streams, and not only one that would delete restored entries")
	f.BoolVar(&o.noRoles, "no-roles", false, "leave out roles, owners and grants")
	f.BoolVar(&o.withRoles, "roles", false, "create the missing roles even in a cluster that is in use, where they may have been dropped")
	cmd.MarkFlagsMutuallyExclusive("roles", "no-roles")
	cmd.MarkFlagsMutuallyExclusive("roles", "stream")
	f.StringVar(&o.timeline, "timeline", "", "read the timeline with this `id`, if the archive has forked")
	f.BoolVar(&o.fromArchive, "from-archive", false, "read the archive in SOURCE, even if there is a backup too")
	f.BoolVar(&o.toArchive, "to-archive", false,
		"write the entries to the cluster's archive instead of its nodes (default: if the stream was archived)")
	f.StringArrayVar(&o.erase.Columns, "erase", nil,
		"set `COLUMN[=VALUE]` to null or the value, in the chosen entries; may be repeated")
	f.StringArrayVar(&o.erase.Keys, "erase-key", nil, "choose the entries of this `key` for --erase; may be repeated")
	f.StringSliceVar(&o.erase.Entries, "erase-entry", nil, "choose these `entries` for --erase: a list such as 7,10-20, or all")
	return cmd
}

func (o *restoreFlags) restore(cmd *cobra.Command, name string) error {
	chosen, err := o.selection(cmd.Flags().Changed("from"), cmd.Flags().Changed("until"))
	if err != nil {
		return err
	}
	if cmd.Flags().Changed("to-archive") {
		o.tiers.toArchive = &o.toArchive
	}
	ctx, bar := cmd.Context(), terminal.NewBar(cmd.ErrOrStderr())
	p, err := place.Open(ctx, name, place.Options{Endpoint: o.endpoint, Notify: bar.Line})
	if err != nil {
		return err
	}
	warn := func(text string) { bar.Line("WARNING: " + text) }
	var from source
	if o.fromArchive || o.timeline != "" {
		from, err = openInventory(ctx, p, namedOrOnly(o.timeline), warn)
	} else {
		from, err = openSource(ctx, p, namedOrOnly(o.timeline), warn)
	}
	if err != nil {
		return err
	}
	if o.list && o.until == "" && o.from == 0 && o.erase.IsZero() {
		return from.list(ctx, output.New(cmd), o.streams)
	}
	plan, err := from.plan(ctx, chosen, warn)
	if err != nil {
		return err
	}
	if !o.erase.IsZero() && plan.jobs[0].err == nil {
		j := plan.jobs[0]
		if err := j.planErasure(ctx, o.erase); err != nil {
			return fmt.Errorf("stream %q: %w", j.Name, err)
		}
		bar.Line(j.erasure.describe(j.Name))
	}
	if o.list {
		return listPlan(output.New(cmd), plan)
	}
	return o.carryOut(ctx, plan, bar, output.New(cmd))
}

// carryOut restores what is planned, and prints a summary.
func (o *restoreFlags) carryOut(ctx context.Context, p *plan, bar *terminal.Bar, out output.Printer) error {
	c, err := connect(ctx, o.cluster, bar.Line)
	if err != nil {
		return err
	}
	defer c.close(ctx)
	r := &restore{cluster: c, bar: bar, pace: pace{limit: int64(o.rate)}, from: o.from != 0, cut: o.until != "",
		noRetention: o.noRetention, noRoles: o.noRoles, withRoles: o.withRoles, whole: o.streams == nil, tiers: o.tiers}
	err = r.run(ctx, p)
	bar.Clear()
	if ctx.Err() != nil {
		return errors.New("interrupted. The same command restores the streams that are missing")
	}
	if err != nil {
		return c.explain(err)
	}
	return r.printSummary(out, p)
}

// printSummary prints the result of a restore. It notes if the streams may end at different times, as in a backup by
// an earlier release.
func (r *restore) printSummary(out output.Printer, p *plan) error {
	result := map[string]any{"restored": r.restored, "restored_before": r.there, "as_of": nil}
	text := streamsAre(r.restored) + " restored"
	if p.later != nil {
		result["as_of"] = timeText(p.asOf)
		text += ", as of " + timeText(p.asOf)
	}
	if r.there > 0 {
		text += fmt.Sprintf("; %d had been restored before", r.there)
	}
	if p.archive {
		r.bar.Line("WARNING: an archive lacks the entries and streams that were not archived, and has no roles or consumers")
	}
	if len(p.jobs) == 1 && p.jobs[0].erasure != nil {
		result["erased_entries"] = p.jobs[0].erasure.Changed
		return out.Result(result, text+". "+p.jobs[0].erasure.nextStep())
	}
	if r.cut || p.archive {
		return out.Result(result, text)
	}
	result["consistent_until"] = timeText(p.asOf)
	isLater := func(j *job) bool { return j.Last.At > p.asOf.UnixMicro() }
	if !slices.ContainsFunc(p.jobs, isLater) && r.whole {
		result["as_of"] = timeText(p.asOf)
		return out.Result(result, text+", as of "+timeText(p.asOf))
	}
	if err := out.Result(result, text); err != nil || out.JSON {
		return err
	}
	return out.Line(output.Plain, "Rows from after "+timeText(p.asOf)+" may be missing. "+
		"Streams that depend on each other need --until "+timeText(p.asOf))
}

func (o *restoreFlags) selection(hasFrom, hasUntil bool) (s selection, err error) {
	s = selection{streams: o.streams, as: o.as, from: replication.EntryID(o.from)}
	if hasFrom && (o.from == 0 || len(o.streams) != 1) {
		return s, errors.New("--from needs one --stream, and an entry_id of at least 1")
	}
	if o.as != "" && len(o.streams) != 1 {
		return s, errors.New("--as needs one --stream")
	}
	if !o.erase.IsZero() && len(o.streams) != 1 {
		return s, errors.New("--erase needs one --stream")
	}
	for i, name := range o.streams {
		if slices.Contains(o.streams[:i], name) {
			return s, fmt.Errorf("--stream %q is given twice", name)
		}
	}
	if hasUntil { // parse even an empty value, which may come from an unset shell variable
		s.until, err = parseTarget(o.until)
	}
	if s.until.entry != 0 && len(o.streams) != 1 {
		err = errors.New("--until with an entry needs one --stream. For several streams give a time")
	}
	return s, err
}

func parseTarget(text string) (target, error) {
	if id, err := strconv.ParseUint(text, 10, 63); err == nil {
		if id == 0 {
			return target{}, errors.New("--until 0: the first entry of a stream is 1")
		}
		return target{entry: replication.EntryID(id)}, nil
	}
	for _, clock := range []string{"15:04:05", "15:04"} {
		for _, zone := range []string{"Z07", "Z07:00", "Z0700"} {
			at, err := time.Parse("2006-01-02 "+clock+zone, strings.Replace(text, "T", " ", 1))
			if err == nil && !at.IsZero() {
				return target{at: at}, nil
			}
		}
	}
	return target{}, fmt.Errorf("--until %q is no entry, and no time with its zone such as '2026-01-01 12:00+00'", text)
}
