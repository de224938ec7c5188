package pghost

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/jackc/pgx/v5/pgconn"
)

// ErrOldNode says that a node lacks statements and columns on which the commands and the client rely.
var ErrOldNode = errors.New("this program needs WALLE 0.11 or later")

var oldRelease = regexp.MustCompile(`\(WALLE (v0\.(?:\d|10)\..*)\)`)

// CheckRelease returns ErrOldNode if the node of a session is too old.
func CheckRelease(conn *pgconn.PgConn) error {
	match := oldRelease.FindStringSubmatch(conn.ParameterStatus("server_version"))
	if match == nil {
		return nil
	}
	return fmt.Errorf("%w, but the node at %s runs %s. Upgrade the cluster, or use a program of its release",
		ErrOldNode, conn.Conn().RemoteAddr(), match[1])
}
