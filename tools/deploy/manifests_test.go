//go:build linux

package main

import (
	"os"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

func need(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil && os.Getenv("REQUIRE_INSTALLED") != "" {
		t.Fatal(err)
	} else if err != nil {
		t.Skip(err)
	}
}

func mustRender(t *testing.T, values ...string) *manifests {
	t.Helper()
	need(t, "helm")
	m, err := render(values...)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// With every value set, the chart must pass helm lint, fit Kubernetes' types, and let the pods find each other.
func TestChart(t *testing.T) {
	m := mustRender(t, "tls.secretName=certs,tls.passwordSecretName=secret,storage.className=fast",
		"imagePullSecrets[0].name=pull,extraArgs[0]=--repair-after=1h,podAnnotations.a=b,nodeSelector.disk=ssd",
		"tolerations[0].operator=Exists,priorityClassName=high,service.type=LoadBalancer,service.annotations.a=b",
		"affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack")
	if out, err := output("helm", "lint", "--strict", chart, "--set", "insecure=true"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	labels := m.set.Spec.Template.Labels
	for promise, kept := range map[string]bool{
		"pods start in parallel":     m.set.Spec.PodManagementPolicy == apps.ParallelPodManagement,
		"pods have names":            m.set.Spec.ServiceName == m.nodes.Name && m.nodes.Spec.ClusterIP == core.ClusterIPNone,
		"names exist before a start": m.nodes.Spec.PublishNotReadyAddresses,
		"clients get ready pods":     !m.clients.Spec.PublishNotReadyAddresses,
		"one pod is evicted at most": m.budget.Spec.MaxUnavailable.IntValue() == 1,
		"all select the pods": reflect.DeepEqual([]map[string]string{labels, labels, labels, labels}, []map[string]string{
			m.set.Spec.Selector.MatchLabels, m.budget.Spec.Selector.MatchLabels, m.nodes.Spec.Selector, m.clients.Spec.Selector,
		}),
	} {
		if !kept {
			t.Errorf("not true: %s", promise)
		}
	}
}

// A change of replicas must restart no pod.
func TestScalingKeepsPods(t *testing.T) {
	three, five := mustRender(t, "insecure=true"), mustRender(t, "insecure=true,replicas=5")
	if *five.set.Spec.Replicas != 5 || !reflect.DeepEqual(three.set.Spec.Template, five.set.Spec.Template) {
		t.Errorf("replicas is %d, or the template of the pods depends on it", *five.set.Spec.Replicas)
	}
}

// Values that would leave a cluster open or unable to start must be refused.
func TestBadValues(t *testing.T) {
	need(t, "helm")
	for values, want := range map[string]string{
		"replicas=3":                              "set either tls.secretName",
		"insecure=true,tls.secretName=certs":      "set either tls.secretName",
		"insecure=true,service.type=LoadBalancer": "need tls.secretName",
		"insecure=true,replicas=2":                "replicas",
		"insecure=true,replicaCount=5":            "replicaCount",
	} {
		if _, err := render(values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

// The compose file must fit its schema, mount only files that exist, and publish ports on loopback only.
func TestCompose(t *testing.T) {
	need(t, "docker-compose")
	services, err := readCompose()
	if err != nil || len(services) != 5 {
		t.Fatalf("%d services: %v", len(services), err)
	}
	for name, s := range services {
		for _, v := range s.Volumes {
			if _, err := os.Stat(v.Source); v.Type == "bind" && err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, p := range s.Ports {
			if p.HostIP != "127.0.0.1" {
				t.Errorf("%s publishes a port on %q", name, p.HostIP)
			}
		}
	}
}
