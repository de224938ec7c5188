//go:build !linux

package sim

// avoidPreemption needs the timer slack of Linux.
func avoidPreemption() {}
