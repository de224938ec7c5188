package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// backlog is a fault that tests recovery from full disks. It keeps the consumer's reader away while entries amounting
// to half of a disk's reserve (--min-free) are appended. Then it fills the disks of the stream's members until they
// use part of their reserves. When the reader returns, its acknowledgements alone have to free the space.
func (a *aging) backlog(s *campaign.Scene) (campaign.Strike, error) {
	reserve, err := s.Operator.Reserve()
	// Turn eviction off. If the backlog were evicted before the disks are filled, its trim would free nothing.
	if err := errors.Join(err, a.alterIfArchived(s, "RESET (local_retention)")); err != nil {
		return campaign.Strike{}, err
	}
	a.present.Lock()
	members, err := a.flood(s, reserve/2)
	if err != nil {
		return campaign.Strike{Heal: campaign.Surely(a.present.Unlock)}, err
	}
	_, last := a.Bounds()
	left := reserve/4 + s.Rand.Int64N(reserve*5/8)
	what := fmt.Sprintf("have %d of %d MiB in reserve, and the holder is away", left>>20, reserve>>20)
	st, err := campaign.OnDisks(members, what, func(n *rig.Node) (func(), error) { return n.Disk.FillUpTo(left) })
	free := st.Heal
	st.Heal = func() error {
		a.present.Unlock()
		err := a.awaitFreed(s, members, last, min(left+reserve/4, reserve+reserve/8))
		return errors.Join(err, free(), a.alterIfArchived(s, "SET ("+agingLimit+")"))
	}
	return st, err
}

func (a *aging) alterIfArchived(s *campaign.Scene, change string) error {
	if s.Archive == "" {
		return nil
	}
	return s.Operator.Execute("ALTER STREAM " + a.Name + " " + change)
}

// flood makes the stream's writer append the given number of bytes, and returns the nodes that have all of them.
func (a *aging) flood(s *campaign.Scene, bytes int64) (members []*rig.Node, err error) {
	a.owed.Store(bytes)
	var complete []string
	err = s.Operator.Anywhere("append a backlog", func(ctx context.Context, conn *pgx.Conn) (err error) {
		if owed := a.owed.Load(); owed > 0 {
			return fmt.Errorf("%d bytes are left", owed)
		}
		_, last := a.Bounds()
		complete, err = rig.Texts(ctx, conn, "SELECT node FROM walle.replicas WHERE stream = $1 AND state = 'member' AND missing = 0 AND flush >= $2",
			a.Name, last)
		if err == nil && len(complete) < 2 {
			return fmt.Errorf("only %v have it", complete)
		}
		return err
	})
	return slices.DeleteFunc(slices.Clone(s.Cluster.Nodes), func(n *rig.Node) bool { return !slices.Contains(complete, n.Name) }), err
}

// awaitFreed waits until the stream is trimmed beyond the given entry, and each of the nodes has had at least the
// given number of bytes free.
func (a *aging) awaitFreed(s *campaign.Scene, nodes []*rig.Node, last, want int64) error {
	return s.Operator.Insist("the holder is back, and space is freed", func() error {
		if first, _ := a.Bounds(); first <= last {
			return fmt.Errorf("%s begins with entry %d, and its backlog ends with %d", a.Name, first, last)
		}
		var short []string
		nodes = slices.DeleteFunc(nodes, func(n *rig.Node) bool {
			free, err := n.Disk.Available()
			if free < want {
				short = append(short, fmt.Sprintf("%s has %d bytes free (%v)", n.Name, free, err))
			}
			return free >= want
		})
		if len(short) > 0 {
			return fmt.Errorf("%s; want %d", strings.Join(short, ", "), want)
		}
		return nil
	})
}
