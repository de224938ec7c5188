//go:build linux

package main

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	strict "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const (
	release   = "walle"
	namespace = "logs"
)

var chart = filepath.Join(repository, "deploy", "helm", "walle")

// manifests are the objects of the chart.
type manifests struct {
	set            apps.StatefulSet
	nodes, clients core.Service
	budget         policy.PodDisruptionBudget
}

// output runs a program of this machine.
func output(name string, args ...string) ([]byte, error) {
	return outputOf(exec.Command(name, args...))
}

func outputOf(cmd *exec.Cmd) ([]byte, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w: %s", cmd.Args[0], err, exit.Stderr)
	}
	return out, err
}

// render renders the chart with values of the form name=value. An unknown kind or field is an error.
func render(values ...string) (*manifests, error) {
	args := []string{"template", release, chart, "--namespace", namespace}
	for _, value := range values {
		args = append(args, "--set", value)
	}
	text, err := output("helm", args...)
	m := new(manifests)
	for _, document := range strings.Split("\n"+string(text), "\n---\n")[1:] {
		err = errors.Join(err, m.add([]byte(document)))
	}
	return m, err
}

func (m *manifests) add(document []byte) error {
	var head meta.PartialObjectMetadata
	if err := yaml.Unmarshal(document, &head); err != nil {
		return err
	}
	var object any
	switch kind := head.APIVersion + " " + head.Kind; {
	case head.Annotations["helm.sh/hook"] != "":
		return fmt.Errorf("%s is a hook, which a rollback or a tool that only renders the chart would run too", head.Name)
	case kind == "apps/v1 StatefulSet":
		object = &m.set
	case kind == "policy/v1 PodDisruptionBudget":
		object = &m.budget
	case kind == "v1 Service" && head.Name == release:
		object = &m.clients
	case kind == "v1 Service":
		object = &m.nodes
	default:
		return fmt.Errorf("unexpected object %s", kind)
	}
	text, err := yaml.YAMLToJSONStrict(document)
	if err != nil {
		return err
	}
	complaints, err := strict.UnmarshalStrict(text, object) // decode strictly, as the API server does
	return errors.Join(append(complaints, err)...)
}

// serviceName returns the name by which other namespaces know a Service.
func serviceName(s core.Service) string { return s.Name + "." + s.Namespace + ".svc" }
