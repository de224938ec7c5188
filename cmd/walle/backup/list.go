package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/replication"
)

// list prints the records of a backup, and the streams that occur in any record. If names are given, it prints only
// those streams.
func (h *history) list(ctx context.Context, out output.Printer, names []string) error {
	var backups []listedBackup
	var lives []*life
	byKey, newest := make(map[streamKey]*life), 0 // the index of the newest record that can be read
	defer h.expect(h.records)()
	for i, n := range h.records {
		r, err := h.read(ctx, i)
		if errors.Is(err, fs.ErrNotExist) && i < len(h.records)-1 { // pruned meanwhile
			continue
		}
		if errors.Is(err, errDamaged) {
			backups = append(backups, listedBackup{Began: timeText(n.began), Damaged: true})
			continue
		}
		if err != nil {
			return err
		}
		backups, newest = append(backups, listBackup(r)), i
		for _, s := range r.Streams {
			if byKey[s.key()] == nil {
				byKey[s.key()] = &life{}
				lives = append(lives, byKey[s.key()])
			}
			byKey[s.key()].add(s, i)
		}
	}
	var streams []listedStream
	for _, l := range lives {
		if names == nil || slices.ContainsFunc(l.names, func(n string) bool { return slices.Contains(names, n) }) {
			streams = append(streams, l.list(h, newest))
		}
	}
	err := output.Rows(out, backups)
	if !out.JSON && len(streams) > 0 {
		err = cmp.Or(err, out.Line(output.Plain, ""))
	}
	return cmp.Or(err, output.Rows(out, streams))
}

// listedBackup is what --list shows of a record.
type listedBackup struct {
	Began      string `json:"backup"`
	Streams    int    `json:"streams"`
	Entries    uint64 `json:"entries"`
	Roles      int    `json:"roles"`
	Incomplete int    `json:"incomplete_streams"`
	Damaged    bool   `json:"damaged"` // if set, the other numbers are unknown
}

func listBackup(r *record) listedBackup {
	b := listedBackup{Began: timeText(r.Began)}
	for _, s := range r.byKey() {
		b.Streams++
		b.Entries += uint64(s.Last.ID - s.Base.ID)
		if s.Incomplete {
			b.Incomplete++
		}
	}
	if r.Rights != nil {
		b.Roles = len(r.Rights.Roles)
	}
	return b
}

func (listedBackup) Columns() []output.Column {
	return []output.Column{
		output.Left("BACKUP"), output.Left("STREAMS"), output.Left("ENTRIES"), output.Left("ROLES"), output.Left("NOTE"),
	}
}

func (b listedBackup) Cells() []output.Cell {
	if b.Damaged {
		return []output.Cell{output.Cyan.Cell(b.Began), {}, {}, {}, output.Red.Cell("damaged")}
	}
	note := ""
	if b.Incomplete > 0 {
		note = count(b.Incomplete, "stream") + " incomplete"
	}
	return []output.Cell{
		output.Cyan.Cell(b.Began), {Text: fmt.Sprint(b.Streams)}, {Text: fmt.Sprint(b.Entries)},
		{Text: fmt.Sprint(b.Roles)}, output.Yellow.Cell(note),
	}
}

// life is the history of one stream across all records.
type life struct {
	last    stream // the stream in the last record that has it
	record  int    // the index of that record
	names   []string
	entries []span
}

func (l *life) add(s stream, record int) {
	l.last, l.record = s, record
	if !slices.Contains(l.names, s.Name) {
		l.names = append(l.names, s.Name)
	}
	switch n := len(l.entries); {
	case s.Last.ID == s.Base.ID:
	case n > 0 && s.Base.ID <= l.entries[n-1].last:
		l.entries[n-1] = span{min(l.entries[n-1].base, s.Base.ID), max(l.entries[n-1].last, s.Last.ID)}
	default:
		l.entries = append(l.entries, span{s.Base.ID, s.Last.ID})
	}
}

func (l *life) list(h *history, newest int) listedStream {
	dropped := l.last.Dropped || l.record < newest
	return listedStream{
		Name: l.last.Name, ID: l.last.ID, Entries: rangesOf(l.entries...),
		Created: timeText(l.last.Created), LastBackup: timeText(h.records[l.record].began),
		Dropped: dropped, Incomplete: l.last.Incomplete && !dropped,
		FormerNames: slices.DeleteFunc(slices.Clone(l.names), func(name string) bool { return name == l.last.Name }),
	}
}

// listedStream is what --list shows of a life.
type listedStream struct {
	Name        string               `json:"stream"`
	ID          replication.StreamID `json:"stream_id"`
	Entries     ranges               `json:"ranges"`
	Created     string               `json:"created_at"`
	LastBackup  string               `json:"last_backup"`
	Dropped     bool                 `json:"dropped"`
	Incomplete  bool                 `json:"incomplete"`
	FormerNames []string             `json:"former_names"`
}

func (listedStream) Columns() []output.Column {
	return []output.Column{
		output.Left("STREAM"), output.Left("ID"), output.Left("ENTRIES"), output.Left("CREATED"),
		output.Left("LAST BACKUP"), output.Left("NOTE"),
	}
}

func (s listedStream) Cells() []output.Cell {
	var notes []string
	if s.Dropped {
		notes = append(notes, "dropped")
	}
	if s.Incomplete {
		notes = append(notes, "incomplete")
	}
	for _, name := range s.FormerNames {
		notes = append(notes, "was "+shown(name))
	}
	return []output.Cell{
		output.Cyan.Cell(shown(s.Name)), {Text: fmt.Sprintf("%d", s.ID)}, {Text: s.Entries.String()}, {Text: s.Created},
		{Text: s.LastBackup}, output.Yellow.Cell(strings.Join(notes, ", ")),
	}
}

// listPlan prints what a restore would make.
func listPlan(out output.Printer, p *plan) error {
	var streams []plannedStream
	for _, j := range p.jobs {
		s := plannedStream{Name: j.as, ID: j.ID}
		if j.err != nil {
			s.Error = j.err.Error()
		} else {
			s.Entries, s.Warning = rangesOf(span{j.Base.ID, j.Last.ID}), j.warning
		}
		streams = append(streams, s)
	}
	return output.Rows(out, streams)
}

// plannedStream is what --list shows of a job.
type plannedStream struct {
	Name    string               `json:"stream"`
	ID      replication.StreamID `json:"stream_id"`
	Entries ranges               `json:"ranges"`
	Warning string               `json:"warning,omitempty"`
	Error   string               `json:"error,omitempty"`
}

func (plannedStream) Columns() []output.Column {
	return []output.Column{output.Left("STREAM"), output.Left("ID"), output.Left("ENTRIES"), output.Left("NOTE")}
}

func (s plannedStream) Cells() []output.Cell {
	entries, note := s.Entries.String(), output.Yellow.Cell(s.Warning)
	if s.Error != "" {
		entries, note = "", output.Red.Cell("cannot be restored: "+s.Error)
	}
	return []output.Cell{output.Cyan.Cell(shown(s.Name)), {Text: fmt.Sprintf("%d", s.ID)}, {Text: entries}, note}
}

// ranges holds the first and the last entry of each non-empty span.
type ranges [][2]replication.EntryID

func rangesOf(spans ...span) ranges {
	list := ranges{} // an array in JSON, even if it stays empty
	for _, s := range spans {
		if s.last > s.base {
			list = append(list, [2]replication.EntryID{s.base + 1, s.last})
		}
	}
	return list
}

func (list ranges) String() string {
	var parts []string
	for _, r := range list {
		parts = append(parts, fmt.Sprintf("%d-%d", r[0], r[1]))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// shown quotes a name if it contains spaces, or characters that are unsafe to print on a terminal.
func shown(name string) string {
	if quoted := strconv.Quote(name); quoted != `"`+name+`"` || strings.Contains(name, " ") {
		return quoted
	}
	return name
}
