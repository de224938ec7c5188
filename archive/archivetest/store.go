// Package archivetest has an object store in memory, for tests.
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
)

// Store implements archive.Store. The zero value is empty.
type Store struct {
	Name string
	Away atomic.Bool // all requests fail

	beforePut atomic.Pointer[func(name string, data []byte)]

	mu      sync.Mutex // guards objects
	objects map[string][]byte
}

// ErrAway is the error of a store that is away.
var ErrAway = errors.New("the store does not answer")

func (s *Store) String() string { return s.Name }

func (s *Store) do(request func() error) error {
	if s.Away.Load() {
		return ErrAway
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.objects == nil {
		s.objects = make(map[string][]byte)
	}
	return request()
}

// BeforePut has f called at the start of each Put. It may change the data.
func (s *Store) BeforePut(f func(name string, data []byte)) { s.beforePut.Store(&f) }

func (s *Store) Put(_ context.Context, name string, data []byte) error {
	data = slices.Clone(data)
	if f := s.beforePut.Load(); f != nil {
		(*f)(name, data)
	}
	return s.do(func() error {
		s.objects[name] = data
		return nil
	})
}

func (s *Store) Get(_ context.Context, name string) (data []byte, err error) {
	err = s.do(func() error {
		stored, ok := s.objects[name]
		if !ok {
			return fmt.Errorf("%s/%s: %w", s, name, fs.ErrNotExist)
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

func (s *Store) ListAfter(_ context.Context, folder, after string) (map[string]int64, error) {
	sizes := make(map[string]int64)
	return sizes, s.do(func() error {
		for path, data := range s.objects {
			if name, ok := strings.CutPrefix(path, folder); ok && name > after {
				sizes[name] = int64(len(data))
			}
		}
		return nil
	})
}

func (s *Store) Remove(_ context.Context, name string) error {
	return s.do(func() error {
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
