package node

import (
	"errors"
	"fmt"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/replication"
)

// restore loads every replica that the storage holds, before the node takes its first message. If replicas were
// loaded on demand, one that is not loaded yet would look as if it never existed, and one with a gap would not fill
// it until a message came. Each stream costs a few point reads, so many are loaded in parallel.
func (n *Node) restore() error {
	streams, err := n.config.Storage.Streams()
	if err != nil {
		return fmt.Errorf("list replicas: %w", err)
	}
	loaded := make([]restored, len(streams))
	var g errgroup.Group
	workers := min(4*runtime.GOMAXPROCS(0), len(streams))
	for worker := range workers {
		g.Go(func() error {
			for i := worker; i < len(streams); i += workers {
				var err error
				if loaded[i], err = n.load(streams[i]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for i, r := range loaded {
		switch stream := StreamOf(streams[i]); {
		case stream != streams[i]:
			n.addCopy(Copy{Key: streams[i], Log: r.log, Damage: r.damage, Void: true})
		case r.log.State.Frozen:
			n.addCopy(Copy{Key: stream, Log: r.log})
		default:
			n.shardOf(stream).addRestored(stream, r)
		}
	}
	return nil
}

// A value of type restored is what storage holds of a replica: nothing, a machine, or damaged data.
type restored struct {
	machine *replication.Replica
	log     replication.Loaded
	damage  error
}

// load restores one machine. Damaged data, or data that makes no valid replica, is not an
// error, because other streams are not affected.
func (n *Node) load(stream replication.StreamID) (r restored, err error) {
	l, ok, err := n.config.Storage.Load(stream)
	switch {
	case errors.Is(err, ErrDamaged):
		return restored{damage: err}, nil
	case err != nil:
		return restored{}, fmt.Errorf("load the replica of stream %d: %w", stream, err)
	case !ok:
		return restored{}, nil
	}
	defer func() {
		if v := recover(); v != nil {
			violation, ok := v.(replication.Violation)
			if !ok {
				panic(v)
			}
			r = restored{damage: violation}
		}
	}()
	m := replication.RestoreReplica(n.config.Self, stream, l, n.config.Clock.Now())
	return restored{machine: m, log: l}, nil
}
