//go:build linux

package main

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/walle-log/walle/internal/launch"
)

// statefulSet creates and deletes pods as Kubernetes' controller does with the policy Parallel.
type statefulSet struct {
	world     *world
	values    []string
	manifests *manifests
	pods      []*pod // by ordinal
}

// upgrade is helm upgrade --reuse-values --wait.
func (s *statefulSet) upgrade(ctx context.Context, values ...string) (err error) {
	s.values = append(s.values, values...)
	if s.manifests, err = render(s.values...); err != nil {
		return err
	}
	s.scale(int(*s.manifests.set.Spec.Replicas))
	for _, p := range slices.Backward(s.pods) {
		if reflect.DeepEqual(p.spec(), s.manifests.set.Spec.Template.Spec) {
			continue
		}
		if err := s.awaitReady(ctx); err != nil {
			return err
		}
		if err := p.preStop(ctx); err != nil {
			return err
		}
		s.recreate(p.ordinal)
	}
	return s.awaitReady(ctx)
}

func (s *statefulSet) scale(replicas int) {
	surplus := s.pods[min(replicas, len(s.pods)):]
	for _, p := range surplus {
		p.delete()
	}
	for _, p := range surplus {
		<-p.gone
	}
	s.pods = s.pods[:len(s.pods)-len(surplus)]
	for len(s.pods) < replicas {
		s.pods = append(s.pods, createPod(s.world, s.manifests, len(s.pods)))
	}
}

// recreate deletes a pod, and creates its successor.
func (s *statefulSet) recreate(ordinal int) {
	s.pods[ordinal].delete()
	<-s.pods[ordinal].gone
	s.pods[ordinal] = createPod(s.world, s.manifests, ordinal)
}

func (s *statefulSet) awaitReady(ctx context.Context) error {
	return await(ctx, func() error {
		for _, p := range s.pods {
			if !p.ready.Load() {
				return fmt.Errorf("pod %s is not ready:\n%s", p.name, launch.Tail(s.world.log(p.name)))
			}
		}
		return nil
	})
}
