package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/client"
)

const maxValueBytes = 64 << 20

// partition serves GET, PUT, PATCH and DELETE of /KEY, for its share of the keys.
type partition struct {
	store   *store
	replica *client.Replica // nil if the partition lives elsewhere

	// Only with -peers:
	homes   [2]string
	partner string // the other home
}

func newHandler(partitions []*partition) http.Handler {
	mux := http.NewServeMux()
	route := func(method string, serve func(*partition, http.ResponseWriter, *http.Request)) {
		mux.HandleFunc(method+" /{key...}", func(w http.ResponseWriter, r *http.Request) {
			p := partitions[crc32.ChecksumIEEE([]byte(r.PathValue("key")))%uint32(len(partitions))]
			if p.replica == nil {
				redirect(w, r, p.homes[rand.N(2)])
			} else {
				serve(p, w, r)
			}
		})
	}
	route("GET", (*partition).get)
	route("PUT", (*partition).put)
	route("PATCH", (*partition).add)
	route("DELETE", (*partition).delete)
	if i := slices.IndexFunc(partitions, func(p *partition) bool { return p.replica != nil }); i >= 0 {
		mux.HandleFunc("POST /upgrade", partitions[i].upgrade)
	}
	for _, p := range partitions {
		if p.partner != "" {
			mux.HandleFunc("POST "+p.path("flush"), p.flush)
			mux.HandleFunc("POST "+p.path("copy"), p.copy)
		}
	}
	return mux
}

func redirect(w http.ResponseWriter, r *http.Request, instance string) {
	http.Redirect(w, r, "http://"+instance+r.URL.RequestURI(), http.StatusTemporaryRedirect)
}

func (p *partition) key(r *http.Request) []byte { return p.store.key(userStart + r.PathValue("key")) }

// get is linearizable without a round trip: while the lease is valid, no other instance can have written.
func (p *partition) get(w http.ResponseWriter, r *http.Request) {
	if err := p.replica.Confirm(r.Context()); err != nil {
		p.fail(w, r, err)
		return
	}
	value, closer, err := p.store.db.Get(p.key(r))
	if err != nil {
		p.fail(w, r, err)
		return
	}
	defer closer.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Write(value)
}

func (p *partition) put(w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxValueBytes))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	p.write(w, r, func(b *pebble.Batch) error { return b.Set(p.key(r), value, nil) })
}

func (p *partition) delete(w http.ResponseWriter, r *http.Request) {
	p.write(w, r, func(b *pebble.Batch) error { return b.Delete(p.key(r), nil) })
}

// write appends a batch to the log, and answers when it is on a majority of the nodes and in the local store.
func (p *partition) write(w http.ResponseWriter, r *http.Request, fill func(*pebble.Batch) error) {
	var batch pebble.Batch
	err := fill(&batch)
	if err == nil {
		_, err = p.replica.Call(r.Context(), "batch", batch.Repr())
	}
	if err != nil {
		p.fail(w, r, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// add is not idempotent, so a caller must not repeat it after status 504.
func (p *partition) add(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 100))
	amount, parseErr := strconv.ParseInt(string(text), 10, 64)
	if err != nil || parseErr != nil {
		http.Error(w, "the body must be a whole number", http.StatusBadRequest)
		return
	}
	data := append(binary.BigEndian.AppendUint64(nil, uint64(amount)), r.PathValue("key")...)
	sum, err := p.replica.Call(r.Context(), "add", data)
	switch {
	case err != nil:
		p.fail(w, r, err)
	case sum == nil:
		http.Error(w, "the value is no whole number, or would overflow", http.StatusConflict)
	default:
		fmt.Fprint(w, sum)
	}
}

// upgrade enables the commands of this version in all partitions. Older versions can no longer run afterwards.
func (p *partition) upgrade(w http.ResponseWriter, r *http.Request) {
	if err := p.replica.Upgrade(r.Context()); err != nil {
		p.fail(w, r, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// fail answers with an error. Status 504 is the only one with which the write may still have taken effect.
func (p *partition) fail(w http.ResponseWriter, r *http.Request, err error) {
	leader := p.replica.Leader().Name
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		http.Error(w, "no such key", http.StatusNotFound)
	case errors.Is(err, client.ErrUnknown):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case errors.Is(err, client.ErrNotEnabled):
		http.Error(w, "POST /upgrade first, once all instances run this version", http.StatusNotImplemented)
	case errors.Is(err, client.ErrNotLeader) && leader != "":
		redirect(w, r, leader)
	default:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
