package backup

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/replication"
)

// list implements source. It reads no object.
func (all inventory) list(_ context.Context, out output.Printer, streams []string) error {
	chosen, err := all.chosen(streams)
	if err != nil {
		return err
	}
	var rows []listedArchived
	for _, a := range chosen {
		kept := a.kept()
		row := listedArchived{Name: a.name(), ID: a.Folder.Stream, Entries: rangesOf(span{kept.First - 1, kept.Last}),
			Until: timeText(time.UnixMicro(a.last.At)), Dropped: a.Dropped}
		if a.Damage != nil {
			row.Entries, row.Until, row.Error = rangesOf(), "", a.Damage.Error()
		} else if holes := a.holes(kept); holes != nil {
			row.Error = a.Folder.Missing(holes[0]).Error()
		}
		rows = append(rows, row)
	}
	return output.Rows(out, rows)
}

// listedArchived is what --list shows of a stream in an archive.
type listedArchived struct {
	Name    string               `json:"stream"`
	ID      replication.StreamID `json:"stream_id"`
	Entries ranges               `json:"ranges"`
	Until   string               `json:"archived_until,omitempty"`
	Dropped bool                 `json:"dropped"`
	Error   string               `json:"error,omitempty"`
}

func (listedArchived) Columns() []output.Column {
	return []output.Column{
		output.Left("STREAM"), output.Left("ID"), output.Left("ENTRIES"), output.Left("ARCHIVED UNTIL"), output.Left("NOTE"),
	}
}

func (s listedArchived) Cells() []output.Cell {
	note := output.Red.Cell(s.Error)
	if s.Dropped {
		note = output.Yellow.Cell(strings.TrimSuffix("dropped, "+s.Error, ", "))
	}
	return []output.Cell{
		output.Cyan.Cell(shown(s.Name)), {Text: fmt.Sprintf("%d", s.ID)}, {Text: s.Entries.String()}, {Text: s.Until}, note,
	}
}
