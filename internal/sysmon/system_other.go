//go:build !linux

package sysmon

import "time"

const supported = false

func sleepInKernel(time.Duration) {}

func processorTime() time.Duration { return 0 }
