//go:build !linux

package launch

import "os/exec"

func leash(*exec.Cmd) {}

func awaitStopped(int) {}
