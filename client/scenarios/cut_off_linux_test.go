package scenarios

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/partitiontest"
	"github.com/walle-log/walle/tools/rig"
)

// TestNodeIsCutOff_Slow fails unless the readers of all clients leave a node that answers but reaches no majority, and
// miss nothing. Some are on that node when it is cut off, and others start there afterwards.
func TestNodeIsCutOff_Slow(t *testing.T) {
	longtest.Slow(t)
	packages(t)
	t.Parallel()
	walle, err := rig.Program(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	cluster := partitiontest.Start(t, walle)
	type service struct {
		s, others        *scene // others has the same stream, and leaves n1 out
		follower, worker *program
	}
	var services []service
	for _, language := range languages {
		s := newScene(t, partitiontest.URL(cluster.Nodes...), language, "events")
		others := newScene(t, partitiontest.URL(cluster.Nodes[1:]...), language, "events")
		others.sql(unique, strings.Replace(workers, "max_attempts = 2", "timeout = '4s'", 1), "INSERT INTO @s VALUES ('k1', 0)")
		services = append(services, service{s, others, s.start("follow"), s.start("work")})
	}
	for _, v := range services {
		v.follower.expect("entry 1 k1")
		v.worker.expect("finished k1")
		v.others.await(position, "1")
	}

	cluster.CutOffFirst()
	var late [][]*program
	for _, v := range services {
		v.others.until(func() error {
			_, err := v.others.try("INSERT INTO @s VALUES ('k2', 0) ON CONFLICT DO NOTHING")
			return err
		})
		late = append(late, []*program{v.s.start("follow"), v.s.start("publish")})
	}
	for i, v := range services {
		follower, publisher := late[i][0], late[i][1]
		publisher.ask("k3 0", "published 3")
		for n := 1; n <= 3; n++ {
			follower.expect(fmt.Sprintf("entry %d k%[1]d", n))
		}
		for n := 2; n <= 3; n++ {
			v.follower.expect(fmt.Sprintf("entry %d k%[1]d", n))
		}
		v.follower.said("entry", 3)
		v.others.await(position, "3")
	}
}
