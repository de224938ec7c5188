package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// remains has the content of files by their kind, both as it is stored and decompressed. It is read file by file, so
// it includes what the store has deleted but not freed.
type remains map[string][][]byte

// readRemains reads every file below some directories. No node may be running.
func readRemains(t *testing.T, dirs ...string) remains {
	t.Helper()
	all := make(remains)
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			stored, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			kind, plain, err := unpackFile(t.Context(), d.Name(), stored)
			if err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
			all[kind] = append(all[kind], stored, plain)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// want compares the kinds of files that have a text.
func (r remains) want(t *testing.T, text string, want ...string) {
	t.Helper()
	var kinds []string
	for kind, files := range r {
		if slices.ContainsFunc(files, func(content []byte) bool { return bytes.Contains(content, []byte(text)) }) {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	if !slices.Equal(kinds, want) {
		t.Errorf("%q is in %q, want %q", text, kinds, want)
	}
}

func unpackFile(ctx context.Context, name string, stored []byte) (kind string, plain []byte, err error) {
	switch archived, isObject := object.ParseName(name); {
	case isObject:
		plain, err = unpackObject(archived, stored)
		return "archive", plain, err
	case strings.HasSuffix(name, ".zst"):
		plain, err = unpackBackup(stored)
		return "backup", plain, err
	case strings.HasSuffix(name, ".blob"):
		plain, err = unpackBlob(ctx, stored)
		return "blob", plain, err
	case strings.HasSuffix(name, ".sst"):
		plain, err = unpackTable(stored)
		return "table", plain, err
	case strings.HasSuffix(name, ".journal"):
		return "journal", nil, nil
	case strings.Contains(name, ".v1"):
		return "index", unpackIndex(stored), nil
	}
	return name, nil, nil
}

// unpackIndex makes the words of a segment big endian. A summary alternates between the words of two values, so the even
// words come first, and then the odd ones.
func unpackIndex(stored []byte) (plain []byte) {
	for start := range 2 {
		for i := 8 * start; i+8 <= len(stored); i += 16 {
			plain = binary.BigEndian.AppendUint64(plain, binary.LittleEndian.Uint64(stored[i:]))
		}
	}
	return plain
}

func unpackObject(name object.Name, stored []byte) (plain []byte, err error) {
	_, err = object.Decode(name, stored, func(entries []replication.Entry) error {
		for _, e := range entries {
			plain = append(plain, e.Data...)
		}
		return nil
	})
	return plain, err
}

// savedQueue matches the state of a consumer with workers, which is compressed once more within its record.
var savedQueue = regexp.MustCompile(`"State":"1:([^"]+)"`)

func unpackBackup(stored []byte) ([]byte, error) {
	decoder, _ := zstd.NewReader(nil) // it fails only for options
	defer decoder.Close()
	plain, err := decoder.DecodeAll(stored, nil)
	if err != nil {
		return nil, err
	}
	for _, match := range savedQueue.FindAllSubmatch(plain, -1) {
		r, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(match[1])))
		if err != nil {
			return nil, err
		}
		queue, err := io.ReadAll(r)
		if err != nil {
			return nil, err
		}
		plain = append(plain, queue...)
	}
	return plain, nil
}

func unpackTable(stored []byte) (plain []byte, err error) {
	table, err := sstable.NewMemReader(stored, sstable.ReaderOptions{})
	if err != nil {
		return nil, err
	}
	defer table.Close()
	it, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.DebugHandlesBlobContext)
	if err != nil {
		return nil, err
	}
	for kv := it.First(); kv != nil && err == nil; kv = it.Next() {
		var value []byte
		value, _, err = kv.Value(nil)
		plain = append(append(plain, kv.K.UserKey...), value...)
	}
	return plain, errors.Join(err, it.Close())
}

// unpackBlob finds the blocks as readWholeBlob in engine/store does.
func unpackBlob(ctx context.Context, stored []byte) (plain []byte, err error) {
	content := new(objstorage.MemObj)
	if err := content.Write(bytes.Clone(stored)); err != nil {
		return nil, err
	}
	file, err := blob.NewFileReader(ctx, content, blob.FileReaderOptions{})
	if err != nil {
		return nil, err
	}
	defer file.Close()
	index, err := file.ReadIndexBlock(ctx, block.NoReadEnv, nil)
	if err != nil {
		return nil, err
	}
	defer index.Release()
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), 4)
	offsets := colblk.DecodeColumn(&columns, 1, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range columns.Rows() {
		at := block.Handle{Offset: offsets.At(i), Length: offsets.At(i+1) - offsets.At(i) - block.TrailerLen}
		values, err := file.ReadValueBlock(ctx, block.NoReadEnv, nil, at)
		if err != nil {
			return nil, err
		}
		plain = append(plain, values.BlockData()...)
		values.Release()
	}
	return plain, nil
}
