// Command partitions measures a counter service with many partitions: three instances on three nodes, with the default
// lease. Beside it, the same service runs on dragonboat, with a Raft group for each partition. It needs Linux.
//
//	go build -C tools/partitions/boat -o "$PWD/boat"
//	go run ./tools/partitions -walle ./walle -boat ./boat -partitions 100 idle load start roll kill
//
// An instance is a process. It prints "leads P" and "follows P" for each change of a partition's leadership, and "dials 1"
// for each new connection. For an input line with nanoseconds and a size, it proposes such commands for that long, and
// prints "did N". It shuts down at the end of its input.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
)

// bench is one run of the tool.
type bench struct {
	partitions, size, turns int
	idleTime                time.Duration
	url                     string
	walle, boat             *service // boat may be nil
}

func main() {
	var b bench
	walle := flag.String("walle", "walle", "the program of the nodes")
	boat := flag.String("boat", "", "the program from tools/partitions/boat; without it, WALLE runs alone")
	flag.IntVar(&b.partitions, "partitions", 100, "how many")
	flag.IntVar(&b.size, "size", 16, "bytes of a command")
	flag.IntVar(&b.turns, "turns", 5, "how many turns of a second each system gets under load")
	flag.DurationVar(&b.idleTime, "idle", 10*time.Second, "how long to measure the idle service")
	instance := flag.String("instance", "", "run as the instance of this name, as the tool does itself")
	flag.StringVar(&b.url, "url", "", "the cluster of that instance")
	flag.Parse()
	var err error
	if *instance != "" {
		err = serve(b.url, *instance, b.partitions)
	} else {
		err = b.run(*walle, *boat, flag.Args())
	}
	if err != nil {
		log.Fatal(err)
	}
}

func (b *bench) run(walle, boat string, names []string) error {
	scenes := map[string]func() error{"idle": b.idle, "load": b.load, "start": b.start, "roll": b.roll, "kill": b.kill}
	unknown := func(name string) bool { return scenes[name] == nil }
	if len(names) == 0 || slices.ContainsFunc(names, unknown) || min(b.partitions, b.turns) < 1 {
		return errors.New("name some of the scenes idle, load, start, roll and kill, with at least one partition and turn")
	}
	dir, err := os.MkdirTemp("", "partitions")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cluster := launch.Cluster{Program: walle, Dir: dir}
	defer cluster.Close()
	if err := b.found(&cluster); err != nil {
		return err
	}
	if boat != "" {
		ports, err := port.Hold(instances)
		if err != nil {
			return err
		}
		defer ports.Close()
		hosts := strings.Join([]string{ports.Addr(0), ports.Addr(1), ports.Addr(2)}, ",")
		b.boat = newService(b.partitions, func(i int) *exec.Cmd {
			return b.instance(boat, i, "-hosts", hosts, "-dir", filepath.Join(dir, fmt.Sprint("boat", i)))
		})
	}
	for _, s := range b.services() {
		defer s.kill(1, 2, 3)
		if err := s.start(1, 2, 3); err != nil {
			return err
		}
	}
	began := time.Now()
	if err := b.walle.await(allLed); err != nil {
		return err
	}
	fmt.Printf("%d streams are created and led after %v\n", b.partitions, time.Since(began).Round(time.Millisecond))
	for _, name := range names {
		if err := b.settle(); err != nil {
			return fmt.Errorf("before %s: %w", name, err)
		}
		if err := scenes[name](); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (b *bench) instance(program string, i int, flags ...string) *exec.Cmd {
	return exec.Command(program, append(flags, "-instance", fmt.Sprint(i), "-partitions", fmt.Sprint(b.partitions))...)
}

// found starts the nodes. Each instance prefers another one, as it would the node on its own host.
func (b *bench) found(cluster *launch.Cluster) error {
	if err := cluster.Found(instances, func(int, *launch.Node) {}); err != nil {
		return err
	}
	url := func(nodes ...*launch.Node) string {
		return "postgres://walle@" + launch.Hosts(nodes) + "/walle?sslmode=disable"
	}
	b.walle = newService(b.partitions, func(i int) *exec.Cmd {
		return b.instance(os.Args[0], i, "-url", url(slices.Concat(cluster.Nodes[i-1:], cluster.Nodes[:i-1])...))
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, n := range cluster.Nodes {
		b.url, b.walle.nodes = url(n), append(b.walle.nodes, n.PID())
		if err := n.Await(ctx, func(ctx context.Context) error { _, err := b.sessions(ctx); return err }); err != nil {
			return err
		}
	}
	return nil
}

// sessions counts those of the instances.
func (b *bench) sessions(ctx context.Context) (n int, _ error) {
	conn, err := pgx.Connect(ctx, b.url)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	err = conn.QueryRow(ctx, "SELECT count(*) - 1 FROM walle.cluster_sessions").Scan(&n)
	return n, err
}

func (b *bench) services() []*service {
	if b.boat == nil {
		return []*service{b.walle}
	}
	return []*service{b.walle, b.boat}
}

func (b *bench) settle() error {
	if b.boat != nil {
		if err := b.boat.await(allLed); err != nil {
			return err
		}
	}
	return b.walle.await(even)
}
