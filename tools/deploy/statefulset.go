//go:build linux

package main

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"time"
)

// statefulSet creates and deletes pods as Kubernetes' controller does with the policy Parallel.
type statefulSet struct {
	world     *world
	values    []string
	manifests *manifests
	pods      []*pod // by ordinal
	created   func(*pod)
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
		s.pods = append(s.pods, s.create(len(s.pods)))
	}
}

// deleteAll simulates "helm uninstall". All pods run their pre-stop hooks at once, and each pod stops when its own
// hook has returned.
func (s *statefulSet) deleteAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	errs := make([]error, len(s.pods))
	var deleting sync.WaitGroup
	for i, p := range s.pods {
		deleting.Go(func() {
			errs[i] = p.preStop(ctx)
			p.delete()
			<-p.gone
		})
	}
	deleting.Wait()
	s.pods = nil
	return errors.Join(errs...)
}

// recreate deletes a pod, and creates its successor.
func (s *statefulSet) recreate(ordinal int) {
	s.pods[ordinal].delete()
	<-s.pods[ordinal].gone
	s.pods[ordinal] = s.create(ordinal)
}

func (s *statefulSet) create(ordinal int) *pod {
	p := createPod(s.world, s.manifests, ordinal)
	s.created(p)
	return p
}

// awaitReady waits until all pods are ready at the same time.
func (s *statefulSet) awaitReady(ctx context.Context) error {
	for {
		i := slices.IndexFunc(s.pods, func(p *pod) bool { return !p.ready.Load() })
		if i < 0 {
			return nil
		}
		if err := s.pods[i].awaitReady(ctx); err != nil {
			return err
		}
	}
}
