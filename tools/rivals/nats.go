package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/walle-log/walle/tools/rig"
)

// nats is a JetStream cluster that syncs every write, which needs release 2.10 or later. All sessions publish to one
// stream, on the server that leads it.
type nats struct {
	addrs      map[string]string // by the server's name
	dispatcher string            // the address of the last consumer's leader
}

const natsConfig = `server_name: %s
listen: %q
jetstream { store_dir: %q, sync_interval: always }
cluster { name: rivals, listen: %q, routes: [%s] }
`

func (n *nats) start(ctx context.Context, s *rig.Site) (string, error) {
	hosts, err := newHosts(s)
	if err != nil {
		return "", err
	}
	var routes []string
	for _, h := range hosts {
		routes = append(routes, "nats://"+h.Addr(1))
	}
	n.addrs = map[string]string{}
	for i, h := range hosts {
		name := fmt.Sprint("nats", i)
		n.addrs[name] = h.Addr(0)
		config := fmt.Appendf(nil, natsConfig, name, h.Addr(0), s.Path(name), h.Addr(1), strings.Join(routes, ", "))
		if err := os.WriteFile(s.Path(name+".conf"), config, 0o600); err != nil {
			return "", err
		}
		serve(h, name, "nats-server", "--config", s.Path(name+".conf"))
	}
	return versionWhenReady(ctx, func(ctx context.Context) error {
		_, err := n.create(ctx, "ready")
		return err
	}, "nats-server", "--version")
}

// create creates a stream with a replica on each server, and returns the address of its leader.
func (n *nats) create(ctx context.Context, log string) (string, error) {
	return n.define(ctx, "STREAM.CREATE."+log, fmt.Sprintf(`{"name": %q, "storage": "file", "num_replicas": %d}`, log, servers))
}

// define creates a stream or a consumer, and returns the address of its leader.
func (n *nats) define(ctx context.Context, request, config string) (string, error) {
	l, err := dialNATS(ctx, n.addrs["nats0"])
	if err != nil {
		return "", err
	}
	if _, err := l.Write(l.appendRequest(nil, "$JS.API."+request, []byte(config))); err != nil {
		return "", err
	}
	_, reply, err := l.reply()
	if err != nil {
		return "", err
	}
	var info struct{ Cluster struct{ Leader string } }
	if json.Unmarshal(reply, &info) != nil || n.addrs[info.Cluster.Leader] == "" {
		return "", fmt.Errorf("%s names no leader: %s", request, reply)
	}
	return n.addrs[info.Cluster.Leader], nil
}

func (n *nats) open(ctx context.Context, log string, load appends) ([]*session, error) {
	leader, err := n.create(ctx, log)
	if err != nil {
		return nil, err
	}
	return openEach(load.sessions, func(int) (*session, error) {
		l, err := dialNATS(ctx, leader)
		publish := fmt.Sprintf("PUB %s %s %d\r\n", log, l.inbox, appendBytes)
		return &session{
			link: l.link, inFlight: load.inFlight, entries: 1,
			encode: func(dst []byte, data noise) []byte {
				return append(data.appendTo(append(dst, publish...), appendBytes), "\r\n"...)
			},
			await: func() error {
				_, _, err := l.reply()
				return err
			},
		}, err
	})
}

// natsLink is a connection that has subscribed to a subject for its replies.
type natsLink struct {
	link
	inbox string
}

func dialNATS(ctx context.Context, addr string) (l natsLink, err error) {
	if l.link, err = dial(ctx, addr); err != nil {
		return l, err
	}
	l.inbox = "_INBOX." + rand.Text()
	const options = `{"verbose": false, "pedantic": false, "headers": true, "no_responders": true}`
	_, err = fmt.Fprintf(l, "CONNECT %s\r\nSUB %s 1\r\n", options, l.inbox)
	return l, err
}

func (l natsLink) appendRequest(dst []byte, subject string, body []byte) []byte {
	return fmt.Appendf(dst, "PUB %s %s %d\r\n%s\r\n", subject, l.inbox, len(body), body)
}

// reply returns the first line and the body of JetStream's next reply, unless that is an error. The body is valid until the next read.
func (l natsLink) reply() (string, []byte, error) {
	for {
		line, err := l.line()
		if err != nil {
			return "", nil, err
		}
		switch verb, _, _ := strings.Cut(line, " "); verb {
		case "INFO":
		case "PING":
			if _, err := fmt.Fprint(l, "PONG\r\n"); err != nil {
				return "", nil, err
			}
		case "MSG", "HMSG": // only a failure has headers
			size, err := strconv.Atoi(line[strings.LastIndexByte(line, ' ')+1:])
			if err != nil {
				return "", nil, err
			}
			body, err := l.body(size)
			if err == nil && (verb == "HMSG" || bytes.Contains(body, []byte(`"error"`))) {
				err = fmt.Errorf("the server replied %q", body)
			}
			return line, body, err
		default:
			return "", nil, fmt.Errorf("the server sent %q", line)
		}
	}
}
