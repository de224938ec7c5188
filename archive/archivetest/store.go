// Package archivetest has an object store in memory, for tests.
//
// To test it: go test ./archive
package archivetest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/archive/request"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
)

// Store implements archive.Store. The zero value is empty.
type Store struct {
	Name   string
	Away   atomic.Bool  // all requests fail
	Delay  atomic.Int64 // the time.Duration that each request takes
	Slow   atomic.Int64 // the time.Duration that the transfer of an object with entries takes, with steady progress
	Frozen atomic.Bool  // objects with entries cannot be read, as in a cold storage class
	Full   atomic.Bool  // nothing can be written

	beforePut atomic.Pointer[func(name string, data []byte)]

	mu      sync.Mutex // guards objects
	objects map[string][]byte
}

// ErrAway is the error of a store that is away.
var ErrAway = errors.New("the store does not answer")

func (s *Store) String() string { return s.Name }

func (s *Store) do(ctx context.Context, kind request.Kind, apply func() error) error {
	request.Count(ctx, kind)
	if delay := time.Duration(s.Delay.Load()); delay > 0 && !backoff.Sleep(ctx, delay) {
		return ctx.Err()
	}
	if s.Away.Load() {
		return ErrAway
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.objects == nil {
		s.objects = make(map[string][]byte)
	}
	return apply()
}

// transfer simulates the time that the transfer of an object takes: see Store.Slow.
func (s *Store) transfer(ctx context.Context, name string) error {
	for left := time.Duration(s.Slow.Load()); left > 0 && strings.Contains(name, "/entries/"); left -= time.Second {
		if !backoff.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
		progress.Report(ctx)
	}
	return nil
}

// BeforePut makes the store call f at the start of each Put. The function f may change the data.
func (s *Store) BeforePut(f func(name string, data []byte)) { s.beforePut.Store(&f) }

func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	data = slices.Clone(data)
	if f := s.beforePut.Load(); f != nil {
		(*f)(name, data)
	}
	if err := s.transfer(ctx, name); err != nil {
		return err
	}
	return s.do(ctx, request.Put, func() error {
		if s.Full.Load() {
			return fmt.Errorf("%s is full", s)
		}
		s.objects[name] = data
		return nil
	})
}

func (s *Store) Get(ctx context.Context, name string) (data []byte, err error) {
	if err := s.transfer(ctx, name); err != nil {
		return nil, err
	}
	err = s.do(ctx, request.Get, func() error {
		stored, ok := s.objects[name]
		if !ok {
			return fmt.Errorf("%s/%s: %w", s, name, fs.ErrNotExist)
		}
		if s.Frozen.Load() && strings.Contains(name, "/entries/") {
			return fmt.Errorf("%s/%s has to be restored first", s, name)
		}
		data = slices.Clone(stored)
		return nil
	})
	return data, err
}

func (s *Store) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := s.Get(ctx, name)
	size := int64(len(data))
	return data[min(offset, size):min(offset+length, size)], err
}

// namesPerRequest is how many objects S3 lists at a time.
const namesPerRequest = 1000

func (s *Store) ListBetween(ctx context.Context, folder, after, before string, enough int) (map[string]int64, error) {
	sizes := make(map[string]int64)
	err := s.do(ctx, request.List, func() error {
		for path, data := range s.objects {
			if name, ok := strings.CutPrefix(path, folder); ok && name > after && (before == "" || name < before) {
				sizes[name] = int64(len(data))
			}
		}
		return nil
	})
	KeepFirst(sizes, enough)
	for n := namesPerRequest; n < len(sizes) && err == nil; n += namesPerRequest {
		progress.Report(ctx)
		err = s.do(ctx, request.List, func() error { return nil })
	}
	return sizes, err
}

// KeepFirst shortens a listing as far as ListBetween may.
func KeepFirst(sizes map[string]int64, enough int) {
	if 0 < enough && enough < len(sizes) {
		for _, name := range slices.Sorted(maps.Keys(sizes))[enough:] {
			delete(sizes, name)
		}
	}
}

func (s *Store) Remove(ctx context.Context, name string) error {
	return s.do(ctx, request.Remove, func() error {
		delete(s.objects, name)
		return nil
	})
}

// Names lists the objects whose names contain a text, in order, even while the store is away.
func (s *Store) Names(text string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(name string) bool { return !strings.Contains(name, text) })
}
