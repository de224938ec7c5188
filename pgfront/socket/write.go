package socket

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// WriteWithin writes messages, and fails if the client neither reads nor answers within the timeout. A timeout of 0
// means no limit. After a timeout or GiveUp it returns a *pgerror.Error, and the remaining bytes, which can still be
// written. With TLS it returns no bytes, because TLS cannot resume a write.
func WriteWithin(conn net.Conn, messages []byte, timeout time.Duration) (rest []byte, err error) {
	if c, ok := conn.(*Conn); ok && c.tls != nil {
		c.below.timeout.Store(int64(timeout))
		defer c.below.timeout.Store(0)
		_, err = c.writeTLS(messages)
		return nil, err
	}
	if timeout == 0 {
		n, err := conn.Write(messages)
		if err != nil && reasonOf(conn) != nil {
			return messages[n:], reasonOf(conn)
		}
		return nil, err
	}
	for len(messages) > 0 && err == nil {
		if err = conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			break
		}
		var n int
		n, err = conn.Write(messages)
		messages = messages[n:]
		switch {
		case !errors.Is(err, os.ErrDeadlineExceeded):
		case reasonOf(conn) != nil:
			return messages, reasonOf(conn)
		case hasAnswered(conn), n > 0:
			err = nil
		default:
			return messages, errSlow(timeout)
		}
	}
	return nil, errors.Join(err, conn.SetWriteDeadline(time.Time{}))
}

// errSlow returns the error that ends the session of a client that follows a stream but does not read.
func errSlow(timeout time.Duration) error {
	const message = "terminating connection because the client has not read the stream that it follows for %v"
	return &pgerror.Error{Code: pgerrcode.ConfigurationLimitExceeded, Message: fmt.Sprintf(message, timeout),
		Detail: "The limit is follower_timeout, or wal_sender_timeout for a subscriber.",
		Hint:   "Continue with TAIL STREAM … FROM the entry after the last one received."}
}
