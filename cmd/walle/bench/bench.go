package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/internal/size"
)

// Without --dsn the loads run on walle demo, never on the cluster that PGHOST happens to name.
const (
	demoHosts  = "127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452"
	defaultDSN = "postgres://bench@" + demoHosts + "/walle?sslmode=disable"
)

// options are the flags of walle bench.
type options struct {
	cluster client.Flags
	demo    bool
	dir     string
	program string   // the program that the demo's nodes run; "" means this one
	against []string // other programs, each with its own demo
	turns   int
	tls     bool
	share   int // processors that each node of the demo uses
	link    link
	disk    size.Bytes
	stream  string
	keep    bool
	json    string
	plot    string
	version string
	params  params
}

// Command returns the command walle bench. version is the version of the program.
func Command(version string) *cobra.Command {
	o := options{version: version, params: defaults()}
	cmd := &cobra.Command{
		Use:   "bench [flags] [LOAD[:flag=value,…] …]",
		Short: "Measure the throughput and latency of a cluster",
		Long: `Run loads on a cluster, one after the other, and print throughput and latencies.

The cluster is the one at --dsn, or walle demo. --demo starts a cluster of three
processes on this machine, and removes it afterwards. It drops the streams that it
has created. If no load is named, all run except those marked "on request": this
takes about a minute. Ctrl-C prints the results so far.

` + listing(),
		Example: `  walle bench --demo
  walle bench --demo --plot latency.svg --json run.json window:size=100 window open:rate=20000
  walle bench --dsn postgres://app@10.0.0.1:7432,10.0.0.2:7432/walle sessions:sessions=200,spread
  walle bench --demo --delay 25ms one claim force
  walle bench --demo --against /usr/bin/walle --duration 1s one sessions
  walle bench --demo memory:duration=2m`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			r := &report{out: cmd.OutOrStdout(), progress: cmd.ErrOrStderr()}
			return client.Explain(o.run(cmd.Context(), args, r))
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	o.cluster.Register(f)
	f.BoolVar(&o.demo, "demo", false, "start a cluster of three processes, and remove it afterwards")
	f.StringVar(&o.dir, "dir", os.TempDir(), "`directory` for the demo's data, on the disk to measure")
	f.Var(&o.disk, "disk", "give each node of the demo a disk of this `size` in memory; needs root")
	f.StringVar(&o.program, "program", "", "start the nodes of the demo from this `file`, to measure another release with the same client")
	f.StringArrayVar(&o.against, "against", nil, "compare with a demo of the program in this `file`, in alternating turns; may be repeated")
	f.IntVar(&o.turns, "turns", 10, "how often each program runs each load, with --against")
	f.BoolVar(&o.tls, "tls", false, "give the demo certificates, so that its nodes and clients use TLS")
	f.IntVar(&o.share, "processors", 0, "how many processors each node of the demo uses at a time; 0 is all")
	f.DurationVar(&o.link.delay, "delay", 0, "delay what the nodes of the demo send each other, as between regions: 25ms each way")
	f.DurationVar(&o.link.jitter, "jitter", 0, "delay it by up to so much more")
	f.StringVar(&o.stream, "stream", "", "use this existing stream, and do not drop it; for loads of one stream")
	f.BoolVar(&o.keep, "keep", false, "do not drop the created streams")
	f.StringVar(&o.json, "json", "", "write all results to this `file`")
	f.StringVar(&o.plot, "plot", "", "draw latencies and throughput into this `file`, as SVG")
	o.params.flags(f)
	cmd.AddCommand(&cobra.Command{
		Use: "list", Short: "List the loads", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), listing())
			return err
		},
	})
	return cmd
}

// listing describes all loads.
func listing() string {
	var b strings.Builder
	fmt.Fprintln(&b, "Loads:")
	for _, k := range kinds() {
		about := k.about
		switch {
		case k.onRequest && k.needsDemo:
			about += " (on request, with --demo)"
		case k.onRequest:
			about += " (on request)"
		case k.needsDemo:
			about += " (with --demo)"
		}
		fmt.Fprintf(&b, "  %-15s %s\n", k.name, about)
	}
	fmt.Fprintln(&b, "\nLOAD:flag=value sets a flag for this load only. The archive loads start SeaweedFS, and need its program weed.")
	return b.String()
}

// specs returns the loads to run.
func (o *options) specs(args []string) ([]spec, error) {
	if err := o.params.validate(); err != nil {
		return nil, err
	}
	if o.share != 0 && (!o.demo || o.share < 0) {
		return nil, fmt.Errorf("--processors %d is for the nodes of a --demo, and at least 1", o.share)
	}
	if o.program != "" && !o.demo {
		return nil, errors.New("--program is for the nodes of a --demo")
	}
	if (o.against != nil || o.tls) && !o.demo {
		return nil, errors.New("--against and --tls are for the nodes of a --demo")
	}
	if o.against != nil && (o.turns < 1 || o.plot != "") {
		return nil, errors.New("--against needs --turns of at least 1, and draws no --plot")
	}
	if o.disk != 0 && !o.demo {
		return nil, errors.New("--disk is for the nodes of a --demo")
	}
	if o.link != (link{}) && (!o.demo || o.link.delay < 0 || o.link.jitter < 0) {
		return nil, errors.New("--delay and --jitter are for the nodes of a --demo, and not negative")
	}
	if o.stream != "" && o.demo {
		return nil, errors.New("--stream is of a cluster that is there already: leave out --demo or --stream")
	}
	if len(args) == 0 {
		args = standard(o.demo)
	}
	var list []spec
	for _, text := range args {
		sp, err := parseSpec(text, o.params)
		if err != nil {
			return nil, err
		}
		if (sp.kind.needsDemo || sp.params.beside != "" && sp.params.beside != "scan") && !o.demo {
			return nil, fmt.Errorf("load %s does things to nodes: it needs --demo", sp.kind.name)
		}
		list = append(list, sp)
	}
	return list, nil
}

// run runs the loads and reports the results, also if it is interrupted or a load fails.
func (o *options) run(ctx context.Context, args []string, r *report) (err error) {
	specs, err := o.specs(args)
	if err != nil {
		return err
	}
	files, err := o.outputs()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, files.close()) }()
	r.summary = summary{
		Version: o.version, At: time.Now().Round(time.Second), System: runtime.GOOS + "/" + runtime.GOARCH,
		Go: runtime.Version(), Processors: runtime.NumCPU(), Demo: o.demo, TLS: o.tls, NodeProgram: o.program, NodeProcessors: o.share,
		RoundTrip: 2 * float64((o.link.delay + o.link.jitter/2).Microseconds()) / 1000,
	}
	var sites []*site
	for _, program := range append([]string{o.program}, o.against...) {
		var s *site
		if s, err = o.open(ctx, program); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.cleanUp(o.keep)) }()
		sites = append(sites, s)
	}
	r.summary.Nodes = sites[0].addresses()
	dir := o.dir
	if o.demo {
		dir = sites[0].demo.Dir
	}
	if r.summary.Probe, err = probe(ctx, dir, int(o.params.size.most)); err != nil {
		return err
	}
	r.head()
	if o.against != nil {
		err = r.compareAll(ctx, sites, specs, o.turns)
	} else {
		err = r.runAll(ctx, &runner{site: sites[0], progress: r.second}, specs)
		r.table()
	}
	return errors.Join(err, files.write(&r.summary))
}

// open connects to the cluster of the flags, or to a new demo of program.
func (o *options) open(ctx context.Context, program string) (*site, error) {
	if !o.demo {
		cluster := o.cluster
		if cluster == (client.Flags{}) {
			cluster.DSN = defaultDSN
		} else if cluster.DSN == "" {
			cluster.DSN = demoHosts
		}
		return openSite(ctx, cluster, o.stream, nil)
	}
	d, err := o.openDemo(ctx, program)
	if err != nil {
		return nil, err
	}
	s, err := openSite(ctx, d.flagsOf(d.Nodes[0]), o.stream, d)
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return s, nil
}

func (r *report) runAll(ctx context.Context, run *runner, specs []spec) error {
	for _, sp := range specs {
		res, err := run.run(ctx, sp)
		if res.Load != "" {
			r.summary.Results = append(r.summary.Results, res)
		}
		if ctx.Err() != nil {
			r.summary.Interrupted = true
			return nil
		}
		if err != nil {
			return fmt.Errorf("load %s: %w", sp.text, err)
		}
	}
	return nil
}

// outputs are the requested files. They are opened before anything is measured.
type outputs struct{ json, plot *os.File }

func (o *options) outputs() (out outputs, err error) {
	for _, f := range []struct {
		name string
		file **os.File
	}{{o.json, &out.json}, {o.plot, &out.plot}} {
		if f.name == "" {
			continue
		}
		if *f.file, err = os.Create(f.name); err != nil {
			return out, errors.Join(err, out.close())
		}
	}
	return out, nil
}

func (f outputs) write(s *summary) error {
	var errs []error
	if f.json != nil {
		errs = append(errs, s.writeJSON(f.json))
	}
	if f.plot != nil {
		errs = append(errs, s.draw(f.plot))
	}
	return errors.Join(errs...)
}

func (f outputs) close() error {
	var errs []error
	for _, file := range []*os.File{f.json, f.plot} {
		if file != nil {
			errs = append(errs, file.Close())
		}
	}
	return errors.Join(errs...)
}
