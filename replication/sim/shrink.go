package sim

// shrinkTries is how many seeds Shrink tries for each kind of fault.
const shrinkTries = 300

// Shrink looks for a simpler run that fails the same check as the run o does. A simpler run has fewer kinds of faults,
// three nodes, and fewer steps. Leaving out a fault changes everything that follows in a run, so the same seed may no
// longer fail. Shrink therefore also tries the following seeds.
func Shrink(o Options) Options {
	f := Run(o).Failure
	if f == nil {
		return o
	}
	if o.Steps == 0 {
		o.Steps = DefaultSteps
	}
	best, maxStep := o, f.Step
	for kind := Fault(1); kind < faultEnd; kind <<= 1 {
		o := best
		o.Without |= kind
		best, maxStep = shorter(best, o, f.Checker, maxStep)
	}
	if best.Nodes == 0 {
		o := best
		o.Nodes = 3
		best, _ = shorter(best, o, f.Checker, maxStep)
	}
	return best
}

// shorter tries the run o, and the runs of the seeds after it. It returns the run that fails the checker c after the
// fewest steps, provided that the run takes at most maxStep steps. If there is no such run, it returns the parameter
// best.
func shorter(best, o Options, c Checker, maxStep int) (Options, int) {
	first := o.Seed
	for seed := first; seed < first+shrinkTries; seed++ {
		o.Seed = seed
		o.Steps = min(o.Steps, maxStep) // does not change a failure in the fault phase
		if f := Run(o).Failure; f != nil && f.Checker == c && f.Step <= maxStep {
			best, maxStep = o, f.Step
		}
	}
	return best, maxStep
}
