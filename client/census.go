package client

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// census returns the last announcement of each other live instance that has partitions. It queries the stream of
// announcements, and so misses no instance that has announced itself. The roster would not do, because it has only the
// announcements that have arrived since this instance started.
func (p *presence) census(ctx context.Context) ([]announcement, error) {
	sql := fmt.Sprintf("SELECT data, appended_at, now() FROM %s WHERE appended_at > now() - interval '%d milliseconds' ORDER BY entry_id",
		p.stream.sql(), validity(longestInterval).Milliseconds())
	var rows [][][]byte
	err := p.client.askInTurn(ctx, p.stream, func(conn *conn) (err error) {
		conn.send(sql)
		_, rows, err = conn.rows()
		return err
	})
	if err != nil {
		return nil, err
	}
	var live []announcement
	for _, row := range rows {
		var a announcement
		if json.Unmarshal(row[0], &a) != nil || a.Instance == "" || a.Run == p.run {
			continue
		}
		if i := slices.IndexFunc(live, func(earlier announcement) bool { return earlier.Run == a.Run }); i >= 0 {
			if a.Streams == nil {
				a.Streams = live[i].Streams
			}
			live = slices.Delete(live, i, i+1)
		}
		age := time.Duration(bigint(row[2])-bigint(row[1])) * time.Microsecond
		a.ValidMS -= age.Milliseconds()
		live = append(live, a)
	}
	return slices.DeleteFunc(live, func(a announcement) bool {
		hasLeft := a.Streams != nil && len(a.Streams) == 0
		return a.ValidMS <= 0 || hasLeft || a.Names.Idle
	}), nil
}
