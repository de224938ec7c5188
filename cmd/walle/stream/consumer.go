package stream

import (
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/output"
)

// Consumer is a row of walle.consumers.
type Consumer struct {
	Name, Stream, State, Reader string
	Position                    *int64 `json:"entry_id"`
	Lag, Parked                 *int64
	AckedAt                     *time.Time `json:"acked_at"`
}

// Columns returns the head of a table of consumers.
func (Consumer) Columns() []output.Column {
	return []output.Column{
		output.Left("CONSUMER"), output.Left("STREAM"), output.Right("POSITION"), output.Right("LAG"),
		output.Left("STATE"), output.Left("ACKNOWLEDGED"), output.Left("READER"),
	}
}

var consumerStyles = map[string]output.Style{
	"active": output.Green, "paused": output.Yellow,
	"lost": output.Red, "unavailable": output.Red, "unconfirmed": output.Red,
}

// StateCell returns the consumer's state, and how many entries it has parked.
func (c Consumer) StateCell() output.Cell {
	style := consumerStyles[c.State]
	if c.Parked != nil && *c.Parked > 0 && style != output.Red {
		return output.Yellow.Cell(c.State + ", " + output.Count(*c.Parked) + " parked")
	}
	return style.Cell(c.State)
}

// Cells returns the consumer's row.
func (c Consumer) Cells() []output.Cell {
	return []output.Cell{
		output.Cyan.Cell(c.Name), output.Text(c.Stream), output.Optional(c.Position, output.ID),
		output.Optional(c.Lag, output.Count), c.StateCell(),
		output.Optional(c.AckedAt, output.Time), output.Text(c.Reader),
	}
}
