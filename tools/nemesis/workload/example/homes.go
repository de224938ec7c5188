package example

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// Checkpointed returns the key-value store with each partition on two of five instances, which are called the
// partition's homes. The checkpoints are on the homes' disks, and the logs hold only references to them. So the service
// does not survive the loss of both homes of a partition.
func Checkpointed() Example {
	e := Partitioned()
	e.name, e.partitions, e.peers = "checkpoints", 10, 5
	return e
}

func (w *Workload) peerFlags() []string {
	if w.peers == 0 {
		return nil
	}
	var addresses []string
	for _, s := range w.service.Servers {
		addresses = append(addresses, s.Host.Addr(0))
	}
	return []string{"-peers", strings.Join(addresses, ",")}
}

func (w *Workload) homes(partition int) []*rig.Server {
	return []*rig.Server{w.service.Servers[partition%w.peers], w.service.Servers[(partition+1)%w.peers]}
}

func (w *Workload) hasKey(s *rig.Server, key string) bool {
	return w.peers == 0 || slices.Contains(w.homes(int(crc32.ChecksumIEEE([]byte(key))%uint32(w.partitions))), s)
}

// flushAll fails unless each partition is on the disks of both its homes.
func (w *Workload) flushAll(ctx context.Context) error {
	for i := range w.partitions {
		for _, s := range w.homes(i) {
			if why, outcome := w.send(ctx, s, request{"POST", "/flush/" + w.stream(i), ""}, w.timeout); outcome != history.Applied {
				return fmt.Errorf("%s cannot flush %s: %s", s, w.stream(i), why)
			}
		}
	}
	return nil
}

// wipeHome deletes the data of one instance, if the service has recovered from the previous loss.
func (w *Workload) wipeHome(s *campaign.Scene) (campaign.Strike, error) {
	victim := s.Victim(w.service.Servers)
	if err := rig.Retry(s.Operator.Context, w.timeout, w.flushAll); err != nil {
		return campaign.On(victim, "is killed, but may have the only copy, and keeps its data", victim.Kill()), nil
	}
	w.run.Count("wiped homes", 1)
	return w.service.Wipe(s, victim)
}

// interruptCheckpoints freezes one home of a partition, so that the other home's next checkpoint has to wait. Then it
// kills both.
func (w *Workload) interruptCheckpoints(s *campaign.Scene) (campaign.Strike, error) {
	homes := w.homes(slices.Index(w.service.Servers, s.Victim(w.service.Servers)))
	thaw := homes[0].Freeze()
	defer thaw()
	s.Wait(2 * w.run.Lease)
	what := fmt.Sprintf("%s is killed while its checkpoints wait for %s, which is killed too", homes[1], homes[0])
	return campaign.Strike{What: what, Hits: homes, Heal: campaign.Surely(homes[1].Kill(), homes[0].Kill())}, nil
}
