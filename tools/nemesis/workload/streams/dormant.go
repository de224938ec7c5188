package streams

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
)

// Dormant is a workload with a stream that is filled before the first fault, and never written again. Its replicas
// therefore have to move without a writer. The stream is not archived, so that a move takes some seconds.
type Dormant struct{ set }

const (
	dormantGroups = 32
	dormantGroup  = 16       // entries in each group
	dormantEntry  = 16 << 10 // bytes in each entry
)

// Prepare creates and fills the stream.
func (w *Dormant) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run = run{r}
	s := &stream{Stream: &history.Stream{Name: "dormant"}, replicas: 3, idle: true}
	if err := w.create(ctx, s, ""); err != nil {
		return err
	}
	p := w.run.newProgram(s, "filler")
	defer p.belief.close()
	return w.run.insist(ctx, r.Cluster.Nodes[0], p.fillUp)
}

// fillUp appends what the dormant stream still lacks.
func (p *program) fillUp(ctx context.Context, conn *pgx.Conn) error {
	defer p.belief.giveUp() // the end of the session releases the stream
	if err := p.claim(ctx, conn, campaign.RecoveryLimit); err != nil {
		return err
	}
	if err := p.catchUp(ctx, conn); err != nil {
		return err
	}
	if err := p.settle(ctx, conn); err != nil {
		return err
	}
	for p.cursor.tail < dormantGroups*dormantGroup {
		group := make([][]byte, dormantGroup)
		for i := range group {
			p.named++
			group[i] = sizedPayload(fmt.Sprintf("%s/%d", p.who, p.named), dormantEntry, p.rand)
		}
		if err := p.try(ctx, conn, doubt{group, p.cursor.tail + 1}, p.statement); err != nil {
			return err
		}
	}
	return nil
}
