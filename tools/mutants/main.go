// Command mutants breaks the protocol on purpose, one line at a time, and checks that the tests
// notice each break. A test that catches no bug has no value.
//
//	go run ./tools/mutants               all of them; prints a table of what caught each
//	go run ./tools/mutants -quick        those that the first few seeds catch
//	go run ./tools/mutants -sample 3     a sample of those that are always caught soon
//	go run ./tools/mutants -run lease    those whose name matches
//	go run ./tools/mutants -in ^engine   those that the tests of these packages have to catch
//
// Each break is called a mutant. Its hunter is the simulator or test that has to catch it, and a hunt is one run of
// that hunter against the mutant.
//
// To test that every mutant still applies to the source: go test ./tools/mutants
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"sync"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

// quickSeeds is how many seeds a quick hunt tries for each mutant. The number is somewhat higher than what the mutants
// needed when they were marked as quick.
const quickSeeds = 1000

func run(args []string) error {
	flags := flag.NewFlagSet("mutants", flag.ContinueOnError)
	var o options
	var name, in, notIn regexp.Regexp
	flags.TextVar(&name, "run", regexp.MustCompile(""), "only mutants whose name matches this `expression`")
	flags.TextVar(&in, "in", regexp.MustCompile(""), "only those whose hunter's package matches this `expression`")
	flags.TextVar(&notIn, "not-in", regexp.MustCompile("^$"), "only those whose hunter's package does not match this `expression`")
	slow := flags.Bool("slow", false, "only those that a quick hunt leaves out")
	quick := flags.Bool("quick", false, "only those that the first few seeds catch")
	sample := flags.Int("sample", -1, "only this `part`, from 0 to 19, of those that are always caught soon")
	by := flags.String("by", "", "another `hunter` for all of the protocol: seeds, scripts or worlds")
	flags.StringVar(&o.root, "root", ".", "`directory` of the module")
	flags.IntVar(&o.seeds, "seeds", 20000, "how many seeds each mutant may survive")
	flags.IntVar(&o.cores, "cores", runtime.NumCPU(), "how many mutants are hunted at one time")
	flags.DurationVar(&o.patience, "patience", 20*time.Minute, "for one mutant")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var err error
	if o.root, err = filepath.Abs(o.root); err != nil {
		return err
	}
	if *quick {
		o.seeds = quickSeeds
	}
	list := mutants()
	if *sample >= 0 {
		list = sampleOf(list, *sample)
	}
	var chosen []mutant
	for _, m := range list {
		if pkg, _ := m.program(); !in.MatchString(pkg) || notIn.MatchString(pkg) {
			continue
		}
		ofProtocol := m.test == test{} && (m.hunter == seeds || m.hunter == scripts || m.hunter == worlds)
		if !name.MatchString(m.name) || *quick && !m.quick || *slow && m.quick || *by != "" && !ofProtocol {
			continue
		}
		switch *by {
		case "":
		case seeds.String():
			m.hunter = seeds
		case scripts.String():
			m.hunter = scripts
		case worlds.String():
			m.hunter = worlds
		default:
			return fmt.Errorf("no hunter is called %q", *by)
		}
		chosen = append(chosen, m)
	}
	if len(chosen) == 0 {
		return errors.New("no mutant fits these flags")
	}
	verdicts, err := huntAll(chosen, o)
	if err != nil {
		return err
	}
	return report(verdicts)
}

// huntAll hunts all mutants, several at a time, and returns the verdicts in the order of the mutants.
func huntAll(chosen []mutant, o options) ([]verdict, error) {
	dir, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if o.programs, err = build(o.root, dir, chosen); err != nil {
		return nil, err
	}
	passes := make(map[test]func() bool) // whether a test passes without a mutant; each runs only once
	for _, m := range chosen {
		if t, ok := m.maybeTest(); ok {
			passes[t] = sync.OnceValue(func() bool { return o.passes(&m, 0) })
		}
	}
	verdicts := make([]verdict, len(chosen))
	tokens := make(chan struct{}, o.cores)
	var all sync.WaitGroup
	for i := range chosen {
		tokens <- struct{}{}
		all.Go(func() {
			defer func() { <-tokens }()
			if t, ok := chosen[i].maybeTest(); ok && !passes[t]() {
				err := fmt.Errorf("go test ./%s -run '%s' fails with the code as it is", t.dir, t.run)
				verdicts[i] = verdict{mutant: chosen[i], err: err}
			} else {
				verdicts[i] = chosen[i].hunt(o)
			}
			fmt.Fprintf(os.Stderr, "%3d of %d: %s: %s\n", i+1, len(chosen), chosen[i].name, verdicts[i])
		})
	}
	all.Wait()
	return verdicts, nil
}

// report prints the table. It returns an error if a mutant has survived.
func report(verdicts []verdict) error {
	fmt.Println("| break | where | rests on it | caught by | at seed |")
	fmt.Println("|---|---|---|---|---|")
	alive := 0
	for _, v := range verdicts {
		by, seed := v.by, ""
		if v.seed > 0 {
			seed = fmt.Sprint(v.seed)
		}
		if !v.killed {
			by, alive = "nothing", alive+1
		}
		fmt.Printf("| %s | %s | %s | %s | %s |\n", v.mutant.name, v.mutant.file, v.mutant.rests, by, seed)
	}
	if alive > 0 {
		return fmt.Errorf("%d of %d mutants live", alive, len(verdicts))
	}
	return nil
}
