package synced

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A crash can tear the end of Pebble's log, and the end of its manifest, which lists the tables: any part that was
// not synced may be missing. So Pebble treats the first broken chunk as the end of the file. But if synced chunks
// follow that chunk, the file is damaged, and a replica would forget what it has acknowledged and promised since. In
// the manifest, Pebble never looks for such chunks. In a log, it looks only from the next block on, and not at all in
// the logs of a database's first run.
//
// So this file checks the log and the manifest before Pebble reads them. It looks at what follows a broken chunk, and
// at the size that is known to be synced (synced.go). Both files consist of blocks, and blocks consist of chunks:
//
//	0         4      6     7       11       19
//	| checksum | size | type | log | synced | data …      of a log
//	| checksum | size | type | data …                     of a manifest
const (
	logBlock       = 32 << 10 // no chunk crosses the end of a block
	logHeader      = 19       // if less than this is left in a block, it stays empty
	oldLogHeader   = 11       // without synced
	manifestHeader = 7
)

// The types of chunks. Each format has four: a whole record, and the first, a middle and
// the last part of one.
const (
	manifestType  = 1
	oldLogType    = 5
	syncedLogType = 9
	pastTypes     = 13
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// chunkSize returns the size of the chunk at the beginning of b, whose header has the
// given size; 0 if the chunk is not whole.
func chunkSize(b []byte, header int) int {
	size := header + int(binary.LittleEndian.Uint16(b[4:]))
	if size > len(b) {
		return 0
	}
	sum := crc32.Checksum(b[6:size], castagnoli)
	if binary.LittleEndian.Uint32(b) != sum>>15|sum<<17+0xa282ead8 { // Pebble masks the sum, so that data that contain checksums do not weaken it
		return 0
	}
	return size
}

// eachBlock calls the function check with each block of a file and its offset.
func eachBlock(r io.Reader, check func(base int64, block []byte) error) error {
	var block [logBlock]byte
	for base := int64(0); ; base += logBlock {
		n, err := io.ReadFull(r, block[:])
		if err == io.EOF {
			return nil
		}
		if err != nil && err != io.ErrUnexpectedEOF {
			return err
		}
		if err := check(base, block[:n]); err != nil {
			return err
		}
	}
}

func errDamagedAt(at int64) error {
	return fmt.Errorf("it is damaged at byte %d, before data that were synced", at)
}

// checkLog returns an error if a log is damaged in a part that had been synced.
//
// Each chunk says how much of the log was synced when the chunk was made, and that number grows with each sync. Chunks
// that no sync has covered were made during the last sync or after it, so they carry at most two different numbers.
// Three different numbers after a broken chunk therefore prove that the broken chunk had been synced. The first sealed
// bytes of the log are known to be synced without such proof.
func checkLog(r io.Reader, log uint32, sealed int64) error {
	number := binary.LittleEndian.AppendUint32(nil, log)
	broken := int64(-1) // the offset of the first broken chunk
	whole := int64(0)   // where the chunks before it end
	values, last := 0, uint64(0)
	err := eachBlock(r, func(base int64, block []byte) error {
		for at := 0; at+logHeader <= len(block); {
			size, synced := logChunk(block[at:], number)
			if size == 0 {
				if broken < 0 {
					broken = base + int64(at)
				}
				// The start of the next chunk is not known, but its header contains the
				// log's number.
				at++
				next := bytes.Index(block[at+7:], number)
				if next < 0 {
					return nil
				}
				at += next
				continue
			}
			if broken >= 0 && (values == 0 || synced > last) {
				values, last = values+1, synced
			}
			if values == 3 {
				return errDamagedAt(broken)
			}
			at += size
			if logBlock-at < logHeader {
				at = logBlock
			}
			if broken < 0 {
				whole = base + int64(at)
			}
		}
		return nil
	})
	if err == nil && whole+oldLogHeader < sealed { // a closed log ends with a header that has no checksum
		return errDamagedAt(whole)
	}
	return err
}

// logChunk returns the size of the chunk at the beginning of b, and the value of the chunk's field synced. The size is
// 0 if there is no whole chunk of this log.
func logChunk(b, number []byte) (size int, synced uint64) {
	kind := b[6]
	switch {
	case !bytes.HasPrefix(b[7:], number) || kind < oldLogType || kind >= pastTypes:
		return 0, 0
	case kind < syncedLogType:
		return chunkSize(b, oldLogHeader), 0
	}
	return chunkSize(b, logHeader), binary.LittleEndian.Uint64(b[oldLogHeader:])
}

// checkManifest returns an error if a manifest is damaged in the part that is known to be synced, or anywhere but in
// its last record. The parameter synced is the size of that part. Each record is synced before the next one is
// written.
func checkManifest(r io.Reader, synced int64) error {
	broken := int64(-1) // the offset of the first broken chunk
	whole := int64(0)   // where the chunks before it end
	err := eachBlock(r, func(base int64, block []byte) error {
		for at := 0; at+manifestHeader <= len(block); {
			size, kind := 0, block[at+6]
			if kind >= manifestType && kind < oldLogType {
				size = chunkSize(block[at:], manifestHeader)
			}
			if size == 0 {
				if broken < 0 {
					broken = base + int64(at)
				}
				at++
				continue
			}
			if begins := kind <= manifestType+1; begins && broken >= 0 {
				return errDamagedAt(broken)
			}
			at += size
			if broken < 0 {
				whole = base + int64(at)
			}
		}
		return nil
	})
	if err == nil && whole < synced {
		return errDamagedAt(whole)
	}
	return err
}

// CheckDatabase looks for damage that Pebble would mistake for the end of its newest log
// or of its manifest. Pebble itself checks that older logs end properly.
func CheckDatabase(fs vfs.FS, path string, hasLog bool) error {
	desc, err := pebble.Peek(path, fs)
	if err != nil || !desc.Exists {
		return nil // Pebble reports the error when it opens the database
	}
	synced, err := ReadEnd(fs, path, manifestSlot)
	if err != nil {
		return err
	}
	manifest := fileNumber(desc.ManifestFilename)
	if manifest < synced.Number {
		return fmt.Errorf("its marker names %s, but MANIFEST-%06d has replaced that", desc.ManifestFilename, synced.Number)
	}
	err = checkFile(fs, desc.ManifestFilename, func(r io.Reader) error { return checkManifest(r, synced.Of(manifest)) })
	if err != nil || !hasLog {
		return err
	}
	sealed, err := ReadEnd(fs, path, logSlot)
	if err != nil {
		return err
	}
	log, number, err := newestLog(fs, path)
	// While Pebble opens a database, it deletes the old logs before it makes a new one. It writes the options last.
	opened := fileNumber(desc.OptionsFilename) > manifest
	switch {
	case err != nil:
		return err
	case opened && (log == "" || uint64(number) < sealed.Number):
		return errors.New("its log is missing")
	case log == "":
		return nil
	}
	return checkFile(fs, log, func(r io.Reader) error { return checkLog(r, number, sealed.Of(uint64(number))) })
}

func checkFile(fs vfs.FS, path string, check func(io.Reader) error) error {
	file, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	if err := errors.Join(check(file), file.Close()); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// fileNumber returns the number at the end of a name such as MANIFEST-000024; 0 if there
// is none.
func fileNumber(path string) uint64 {
	n, err := strconv.ParseUint(path[strings.LastIndexByte(path, '-')+1:], 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// newestLog returns the path and the number of the newest log; path is empty if there is
// none.
func newestLog(fs vfs.FS, dir string) (path string, number uint32, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return "", 0, err
	}
	for _, name := range names {
		if n, ok := logNumber(name); ok && n >= number {
			path, number = fs.PathJoin(dir, name), n
		}
	}
	return path, number, nil
}

// logNumber returns the number in a name such as 000042.log.
func logNumber(name string) (number uint32, ok bool) {
	digits, ok := strings.CutSuffix(name, ".log")
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil
}
