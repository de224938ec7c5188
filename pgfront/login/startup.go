package login

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// These codes can appear in place of a protocol version. See also RequestKind.
const (
	codeSSL    = 80877103
	codeGSSENC = 80877104

	protocolMajor = 3
)

// Startup is the StartupMessage of a client.
type Startup struct {
	User, Database string
	Settings       []Setting // in the order in which they were given
	Replication    bool      // the client is a subscriber of logical replication

	minor     int      // the minor version of the protocol
	unknown   []string // options of the protocol that this node does not know
	relayedTo string   // the value of relayMark; "" if the client has come directly
	message   []byte   // the message as it arrived, without its length
}

// Setting is a run-time parameter as a client gives it, with its name in lower case.
type Setting struct{ Name, Value string }

// relayMark is the startup parameter that a relay adds, with the number of the target cluster. A client with this mark
// is never relayed again. Otherwise two clusters that name each other could relay it in a loop. The mark also lets a
// node of a third cluster, which has taken over the address, refuse the client.
const relayMark = "_pq_.walle_cluster"

func markOf(cluster uint64) string { return fmt.Sprintf("%016x", cluster) }

func (s *Startup) relayed() bool { return s.relayedTo != "" }

// RelayedTo returns the StartupMessage to send when relaying the client to the given cluster.
func (s *Startup) RelayedTo(cluster uint64) []byte {
	params := s.message[:len(s.message)-1] // without the terminator
	added := relayMark + "\x00" + markOf(cluster) + "\x00\x00"
	message := binary.BigEndian.AppendUint32(nil, uint32(4+len(params)+len(added)))
	return append(append(message, params...), added...)
}

var errWrongCluster = &pgerror.Error{Code: pgerrcode.CannotConnectNow,
	Message: "this node does not belong to the cluster that the client asks for"}

// readStartup reads messages up to the StartupMessage, and answers the requests that precede it.
func (p *Pending) readStartup() (Startup, error) {
	if err := p.begin(); err != nil {
		return Startup{}, err
	}
	for {
		body, err := p.reader.Startup()
		if errors.Is(err, wire.ErrLength) || err == nil && len(body) < 4 {
			err = pgerror.Protocol("invalid length of startup packet")
		}
		if err != nil {
			return Startup{}, err
		}
		switch code := binary.BigEndian.Uint32(body); {
		case code == codeSSL && p.tls == nil:
			err = p.answerSSLRequest()
		case code == codeGSSENC:
			_, err = p.conn.Write([]byte{'N'})
		case slices.Contains([]RequestKind{Cancel, Leave, Stop}, RequestKind(code)):
			err = p.serveRequest(RequestKind(code), body[4:])
		default:
			return parseStartup(body, p.auth.cfg.Catalog.Number())
		}
		if err != nil {
			return Startup{}, err
		}
	}
}

// begin sets the deadline of the login, and upgrades to TLS if the client starts with a TLS handshake.
func (p *Pending) begin() error {
	p.reader = wire.NewReader(p.conn)
	p.deadline = time.Now().Add(p.auth.cfg.Timeout)
	if err := p.nextStep(); err != nil || p.auth.cfg.Certificates == nil {
		return err
	}
	return p.startDirectTLS()
}

// parseStartup parses a StartupMessage, starting at its version field. The parameter cluster is the number of this
// node's cluster.
func parseStartup(message []byte, cluster uint64) (Startup, error) {
	major, minor := binary.BigEndian.Uint16(message), binary.BigEndian.Uint16(message[2:])
	s := Startup{minor: int(minor), message: slices.Clone(message)}
	if major != protocolMajor {
		return s, pgerror.Newf(pgerrcode.FeatureNotSupported,
			"unsupported frontend protocol %d.%d: server supports 3.0 to 3.0", major, minor)
	}
	switch err := s.readParameters(message[4:]); {
	case err != nil:
		return s, err
	case s.User == "":
		return s, pgerror.Newf(pgerrcode.InvalidAuthorizationSpecification,
			"no PostgreSQL user name specified in startup packet")
	case s.relayed() && s.relayedTo != markOf(cluster):
		return s, errWrongCluster
	case s.Database == "":
		s.Database = s.User
	}
	return s, nil
}

func (s *Startup) readParameters(body []byte) error {
	encoding, fields := encodingOf(body), wire.NewBody(body)
	for raw := fields.CString(); len(raw) > 0; raw = fields.CString() {
		name, err := encoding.Decode(raw)
		if err != nil {
			return err
		}
		value, err := encoding.Decode(fields.CString())
		if err != nil {
			return err
		}
		if err := s.set(string(name), string(value)); err != nil {
			return err
		}
	}
	if !fields.Valid() {
		return pgerror.Protocol("invalid startup packet layout: expected terminator as last byte")
	}
	return nil
}

// encodingOf returns the encoding of the startup parameters, which matters because a user name may contain any
// letters.
func encodingOf(body []byte) *datum.Encoding {
	fields := wire.NewBody(body)
	for name := fields.CString(); len(name) > 0; name = fields.CString() {
		if value := fields.CString(); string(name) == "client_encoding" {
			if e := datum.FindEncoding(string(value)); e != nil && e.Converts() {
				return e
			}
		}
	}
	return datum.FindEncoding("UTF8")
}

func (s *Startup) set(name, value string) error {
	switch {
	case name == "user":
		s.User = value
	case name == "database":
		s.Database = value
	case name == "replication":
		s.Replication = value == "database"
		if !s.Replication && !slices.Contains([]string{"false", "off", "no", "0"}, strings.ToLower(value)) {
			return pgerror.Unsupported("physical replication").
				WithHint("For logical replication, connect with replication=database. For a backup, use walle backup.")
		}
	case name == "application_name" && value == "pg_dumpall": // PostgreSQL would refuse the settings of our roles
		return pgerror.Unsupported("%s", value).WithHint("Use pg_dump for an export, or walle backup for a backup with the roles.")
	case name == relayMark:
		s.relayedTo = value
	case strings.HasPrefix(name, "_pq_."):
		s.unknown = append(s.unknown, name)
	case name == "options":
		list, err := parseOptions(value)
		s.Settings = append(s.Settings, list...)
		return err
	default:
		s.Settings = append(s.Settings, Setting{strings.ToLower(name), value})
	}
	return nil
}
