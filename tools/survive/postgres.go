package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/walle-log/walle/tools/rig/pgrig"
)

const postgresStream = "shop"

// postgres is the command walle postgres. An instance is a supervisor with its server.
var postgres = example{
	dir:   "cmd/walle",
	flags: []string{"--backup-every", "20s", "--keep", "20s", "-c", "shared_buffers=16MB"}, // so that WAL is trimmed often
	mutant: mutant{"cmd/walle/postgres/physical/receiver.go", map[string]string{ // it confirms WAL when it receives it
		"r.pieces <- ": "_ = r.Confirm(next); r.pieces <- ",
	}},
}

// postgresFaults add to those that hit only the supervisor.
var postgresFaults = slices.Concat(instanceFaults, []fault{
	func(w *world, r *rand.Rand) (string, func()) {
		s := w.someInstance(r)
		s.ending.Store(true)
		s.family().Signal(syscall.SIGKILL)
		what, end := w.crash(s)
		return what + " with its server", end
	},
	func(w *world, r *rand.Rand) (string, func()) {
		s := w.someInstance(r)
		server := s.family().Server()
		if len(server) == 0 {
			return "", nil
		}
		pgrig.Family{pick(r, []int{server[0], pick(r, server)})}.Signal(syscall.SIGKILL)
		return fmt.Sprint("kill -9 a process of the server of ", s), func() {}
	},
	func(w *world, r *rand.Rand) (string, func()) {
		s := w.someInstance(r)
		return fmt.Sprint("SIGSTOP ", s, " with its server"), freezeAll(s.family())
	},
	func(w *world, r *rand.Rand) (string, func()) {
		s := w.someInstance(r)
		return fmt.Sprint("SIGSTOP the server of ", s), freezeAll(s.family().Server())
	},
	func(w *world, r *rand.Rand) (string, func()) {
		return w.cut(w.someInstance(r), slices.Concat(w.nodes, w.instances)...)
	},
	func(w *world, r *rand.Rand) (string, func()) { return w.wipe(pick(r, w.instances)) },
	func(w *world, r *rand.Rand) (string, func()) { return w.wipe(w.instances...) },
	func(w *world, r *rand.Rand) (string, func()) {
		err := w.runClient(context.Background(), w.rig.Walle, "postgres", "switch", "--dsn", w.url, "--timeout=5s", postgresStream)
		return fmt.Sprint("switch (completed: ", err == nil, ")"), func() {}
	},
})

// losePrimary cuts the primary from the nodes, and deletes its data before it can ship any more. Whatever it has
// acknowledged too early is then lost. Random faults can take minutes to do the same.
func (w *world) losePrimary(ctx context.Context) {
	if w.network == nil || !pause(ctx, w.lease) {
		return
	}
	s := w.leader.Load()
	cut, heal := w.cut(s, w.nodes...)
	pause(ctx, w.lease/2)
	wipe, start := w.wipe(s)
	log.Print(cut, ", then ", wipe)
	pause(ctx, 2*w.lease) // until its claim has ended, so that no late packet counts
	heal()
	start()
}

func (s *server) family() pgrig.Family { return pgrig.FamilyOf(s.process.PID()) }

func freezeAll(f pgrig.Family) (end func()) {
	f.Signal(syscall.SIGSTOP)
	return func() { f.Signal(syscall.SIGCONT) }
}

// removeAside deletes the data directories that supervisors have moved aside, and counts them.
func (w *world) removeAside() int {
	found, _ := filepath.Glob(w.rig.Path("*.old-*"))
	for _, dir := range found {
		w.must(os.RemoveAll(dir))
	}
	return len(found)
}
