package query

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgproto3"
)

// input is the standard input, which a COPY FROM STDIN reads to its end.
type input struct {
	reader io.Reader
	typed  bool        // the input is a terminal, which can be read again after Ctrl-D
	used   atomic.Bool // a COPY has got data from it
}

// copyIn answers a CopyInResponse. If send fails, so does the goroutine that receives the answers.
func (in *input) copyIn(send func(pgproto3.FrontendMessage) error) {
	if err := in.sendData(send); err != nil {
		_ = send(&pgproto3.CopyFail{Message: err.Error()})
		return
	}
	_ = send(&pgproto3.CopyDone{})
}

func (in *input) sendData(send func(pgproto3.FrontendMessage) error) error {
	if in.used.Load() && !in.typed { // psql would give this COPY the lines after a \.
		return errors.New("an earlier COPY has read the whole standard input; run walle sql once for each COPY")
	}
	buf := make([]byte, 64<<10)
	for {
		n, err := in.reader.Read(buf)
		if n > 0 {
			in.used.Store(true)
			if err := send(&pgproto3.CopyData{Data: buf[:n]}); err != nil {
				return err
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
