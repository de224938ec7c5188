package instance

import (
	"context"
	"errors"
	"io"

	"github.com/walle-log/walle/failover/wal"
)

// Backup writes a base backup without WAL, as a tar file, and returns a position by which it is consistent. It
// does not run pg_basebackup, which would wait for the user's archive_command, and would wait forever if that
// command fails.
func (s *Server) Backup(ctx context.Context, out io.Writer) (wal.Position, error) {
	conn, err := s.in.connect(ctx, s.in.local(s.in.Port), map[string]string{"replication": "true"})
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	_, err = conn.CopyTo(ctx, backupMessages{out}, "BASE_BACKUP (LABEL 'walle', CHECKPOINT 'fast', WAIT false)")
	if err != nil {
		return 0, err
	}
	results, err := conn.Exec(ctx, "IDENTIFY_SYSTEM").ReadAll()
	if err != nil {
		return 0, err
	}
	return wal.ParsePosition(string(results[0].Rows[0][2])) // how far the server has flushed
}

// backupMessages takes one message of BASE_BACKUP in each call of Write, and passes on the tar file.
//
//	'n' | name of the next file | 0 | path of its tablespace | 0
//	'd' | a piece of that file
//	'p' | progress 8
type backupMessages struct{ tar io.Writer }

func (b backupMessages) Write(message []byte) (n int, err error) {
	switch kind, body := message[0], message[1:]; {
	case kind == 'd':
		_, err = b.tar.Write(body)
	case kind == 'n' && string(body) != "base.tar\x00\x00":
		err = errors.New("tablespaces are not supported")
	}
	return len(message), err
}
