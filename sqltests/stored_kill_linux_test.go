package sqltests_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// The first start converts a directory of release 0.3 or earlier. Wherever a kill interrupts that, the next start must
// find the entries that an undisturbed one finds. TestStoredData compares those with what the release has written.
func TestKillWhileConverting_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, release := range storedReleases[:3] {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			want := entriesOfRelease(t, release)
			for changes, more := 1, true; more; changes += longtest.Or(11, 1) {
				more = false
				t.Run(fmt.Sprint(changes), func(t *testing.T) {
					n := newStoredNode(t)
					unzipStored(t, release, n.dir)
					more = n.killAfter(changes)
					n.start()
					n.wantEntries(want)
					n.runCommand("verify")
				})
			}
		})
	}
}

// entriesOfRelease returns the rows of every stream in the stored data of a release.
func entriesOfRelease(t *testing.T, release string) map[string][]string {
	n := newStoredNode(t)
	unzipStored(t, release, n.dir)
	n.start()
	defer n.Kill()
	n.runScript("upgraded")
	n.runScript("last.check")
	return n.entries()
}

// killAfter starts the node, and kills it soon after so many changes of its files. If it accepts sessions before that, it
// is killed then, and the result is false.
func (n storedNode) killAfter(changes int) (early bool) {
	fd, err := syscall.InotifyInit1(syscall.IN_NONBLOCK | syscall.IN_CLOEXEC)
	noError(n.t, err)
	events := os.NewFile(uintptr(fd), "inotify")
	defer events.Close()
	for _, dir := range []string{n.Data, n.Data + "/db"} {
		_, err := syscall.InotifyAddWatch(fd, filepath.Join(n.dir, dir), syscall.IN_CREATE|syscall.IN_MODIFY|syscall.IN_MOVED_TO|syscall.IN_DELETE)
		noError(n.t, err)
	}
	n.launch()
	process := n.Process
	defer process.Kill()
	reached, cancel := context.WithCancel(n.t.Context())
	defer cancel()
	go func() {
		if awaitEvents(events, changes) == nil {
			cancel()
			process.Kill()
		}
	}()
	err = n.Await(reached, n.trySession)
	if reached.Err() == nil {
		noError(n.t, err)
	}
	return err != nil
}

// awaitEvents reads so many events of inotify.
func awaitEvents(events *os.File, count int) error {
	buffer := make([]byte, 4096)
	for count > 0 {
		size, err := events.Read(buffer)
		if err != nil {
			return err
		}
		for rest := bytes.NewBuffer(buffer[:size]); rest.Len() > 0; count-- {
			header := rest.Next(syscall.SizeofInotifyEvent)
			rest.Next(int(binary.NativeEndian.Uint32(header[12:]))) // the file's name
		}
	}
	return nil
}
