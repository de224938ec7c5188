package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/walle-log/walle/client"
)

// With -peers, each partition lives on two instances, its homes, and the log holds no snapshots. A checkpoint says that
// both homes have the state on their disks, and a home that has lost its disk copies the partition from the other.

// flushTimeout keeps a home that hangs from holding up the checkpoints of other partitions.
const flushTimeout = 10 * time.Second

// checkpoint makes the partition durable on both homes. It returns no reference to the data, since every instance knows
// the homes. While a home is down, the log is not trimmed.
func (p *partition) checkpoint(ctx context.Context, at client.Position) (client.Position, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	if err := p.askPartner(ctx, "flush", func(io.Reader) error { return nil }); err != nil {
		return at, nil, err
	}
	return at, nil, p.store.db.Flush()
}

// flush makes all acknowledged writes durable on this instance.
func (p *partition) flush(w http.ResponseWriter, r *http.Request) {
	err := p.replica.Sync(r.Context())
	if err == nil {
		err = p.store.db.Flush()
	}
	if err != nil {
		p.fail(w, r, err)
	}
}

// fetch gets the other home's present state, which is usually later than the checkpoint.
func (p *partition) fetch(ctx context.Context, at client.Position, _ []byte) (theirs client.Position, err error) {
	err = p.askPartner(ctx, "copy", func(r io.Reader) error {
		if err := binary.Read(r, binary.BigEndian, &theirs); err != nil {
			return err
		}
		if theirs.Stream != at.Stream || theirs.Entry < at.Entry {
			return fmt.Errorf("%s does not have it either", p.partner)
		}
		return p.store.restore(theirs, r)
	})
	return theirs, err
}

// copy sends the position and the data, both as of the same moment.
func (p *partition) copy(w http.ResponseWriter, _ *http.Request) {
	moment := p.store.db.NewSnapshot()
	defer moment.Close()
	at, err := p.store.position(moment)
	if err != nil || errors.Join(binary.Write(w, binary.BigEndian, at), p.store.writePairs(moment, w)) != nil {
		panic(http.ErrAbortHandler) // otherwise the receiver would mistake a partial copy for a complete one
	}
}

func (p *partition) path(verb string) string {
	return "/" + verb + "/" + url.PathEscape(p.store.stream)
}

func (p *partition) askPartner(ctx context.Context, verb string, read func(io.Reader) error) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.partner+p.path(verb), nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", req.URL, resp.Status)
	}
	return read(resp.Body)
}

// chooseHomes places the i-th partition, and reports whether this instance is one of its homes.
func (p *partition) chooseHomes(i int, self string, peers []string) bool {
	p.homes = [2]string{peers[i%len(peers)], peers[(i+1)%len(peers)]}
	switch self {
	case p.homes[0]:
		p.partner = p.homes[1]
	case p.homes[1]:
		p.partner = p.homes[0]
	}
	return p.partner != ""
}
