//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// image holds the settings of the Containerfile's last stage that affect its processes.
type image struct {
	user, workdir   string
	env             []string
	entrypoint, cmd []string
}

func readImage() (image, error) {
	text, err := os.ReadFile(filepath.Join(repository, "Containerfile"))
	var i image
	for line := range strings.Lines(string(text)) {
		switch instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " "); instruction {
		case "FROM":
			i = image{}
		case "USER":
			i.user = rest
		case "WORKDIR":
			i.workdir = rest
		case "ENV":
			i.env = append(i.env, strings.Fields(rest)...)
		case "ENTRYPOINT":
			err = errors.Join(err, json.Unmarshal([]byte(rest), &i.entrypoint))
		case "CMD":
			err = errors.Join(err, json.Unmarshal([]byte(rest), &i.cmd))
		}
	}
	return i, err
}

// commandLine combines a container's command and arguments. If either is nil, the image's default is used for it.
func (i image) commandLine(command, args []string) []string {
	if command == nil && args == nil {
		args = i.cmd
	}
	if command == nil {
		command = i.entrypoint
	}
	return append(command[:len(command):len(command)], args...)
}
