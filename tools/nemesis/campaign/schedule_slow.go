package campaign

import "context"

// Slow makes all nodes slow, in one way after another. During each kind of slowness, it injects each of the other
// faults once. It skips the combinations that would excuse the loss of a claim.
func Slow(ctx context.Context, s *Scene) error {
	for _, slowness := range s.faults {
		if slowness.Lane != Speed || ctx.Err() != nil {
			continue
		}
		s.check(s.during(slowness, func(st Strike) error {
			s.Say("%s: %s", slowness, st.What)
			s.Wait(2 * s.Lease)
			for _, f := range s.faults {
				if f.Lane != Speed && excuse([]Fault{slowness, f}) == "" {
					s.alone(ctx, f, s.FaultTime)
				}
			}
			s.Wait(s.Lease)
			return nil
		}))
		s.Wait(aftermath * s.Lease)
	}
	return nil
}
