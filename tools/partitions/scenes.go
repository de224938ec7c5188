package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

var systems = [...]string{"WALLE", "dragonboat"}

// idle measures both systems at the same time, after the polls that follow a start have slowed down.
func (b *bench) idle() error {
	time.Sleep(b.idleTime)
	var before [len(systems)]float64
	for i, s := range b.services() {
		before[i] = s.processorTime()
	}
	dials := b.walle.dials.Load()
	time.Sleep(b.idleTime)
	dials = b.walle.dials.Load() - dials
	for i, s := range b.services() {
		fmt.Printf("idle: %s takes %.1f%% of a core\n", systems[i], 100*(s.processorTime()-before[i])/b.idleTime.Seconds())
	}
	sessions, err := b.sessions(context.Background())
	fmt.Printf("idle: %d sessions, and %d new connections in %v\n", sessions, dials, b.idleTime)
	return err
}

// load lets the systems take turns, and reports medians. The processor time includes the followers' catching up.
func (b *bench) load() error {
	var rates, costs [len(systems)][]float64
	var ratios []float64
	for turn := range b.turns {
		for i, s := range b.services() {
			before := s.processorTime()
			commands := float64(s.load(time.Second, b.size))
			time.Sleep(250 * time.Millisecond)
			rates[i], costs[i] = append(rates[i], commands), append(costs[i], 1e6*(s.processorTime()-before)/commands)
		}
		if b.boat != nil {
			ratios = append(ratios, rates[0][turn]/rates[1][turn])
		}
	}
	for i := range b.services() {
		fmt.Printf("load: %s applies %.0f commands a second, for %.0f µs of processor time each\n",
			systems[i], median(rates[i]), median(costs[i]))
	}
	if b.boat != nil {
		fmt.Printf("load: the ratio is %.2f, from %.2f to %.2f\n", median(ratios), slices.Min(ratios), slices.Max(ratios))
	}
	return nil
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// start stops all instances, and starts them again with empty states.
func (b *bench) start() error {
	s := b.walle
	s.load(200*time.Millisecond, b.size)
	if err := s.stop(1, 2, 3); err != nil {
		return err
	}
	began := time.Now()
	if err := s.start(1, 2, 3); err != nil {
		return err
	}
	before := s.processorTime()
	if err := s.await(allLed); err != nil {
		return err
	}
	fmt.Printf("start: all are led after %v, and %.1f s of processor time\n",
		time.Since(began).Round(time.Millisecond), s.processorTime()-before)
	return nil
}

// roll restarts one instance after the other, each when the one before leads again.
func (b *bench) roll() error {
	s := b.walle
	s.longestPause()
	for i := 1; i <= instances; i++ {
		if err := s.stop(i); err != nil {
			return err
		}
		if err := s.start(i); err != nil {
			return err
		}
		if err := s.await(func(l loads) bool { return l[i] > 0 || even(l) }); err != nil {
			return err
		}
	}
	if err := s.await(even); err != nil {
		return err
	}
	l := s.loads()
	fmt.Printf("roll: the longest pause is %v; the instances then lead %v\n", s.longestPause(), l[1:])
	return nil
}

func (b *bench) kill() error {
	s := b.walle
	s.longestPause()
	s.kill(1)
	if err := s.await(allLed); err != nil {
		return err
	}
	fmt.Printf("kill: all are led after %v, with a lease of 10 s\n", s.longestPause())
	return s.start(1)
}
