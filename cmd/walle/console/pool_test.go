package console

import (
	"slices"
	"testing"
)

// The console must find the nodes that the user has not named, but behind a tunnel it must not take this machine's
// loopback addresses for theirs.
func TestLearn(t *testing.T) {
	cfg, err := DemoConfig([]string{"127.0.0.1:1", "127.0.0.1:2"})
	must(t, err)
	p := newPool(cfg)
	for _, test := range []struct{ listed, want []string }{
		{[]string{"127.0.0.1:1", "127.0.0.1:3"}, []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}},
		{[]string{"127.0.0.1:4", "node.test:5"}, []string{"127.0.0.1:1", "127.0.0.1:2", "node.test:5"}},
	} {
		p.learn(nil, test.listed, "127.0.0.1:1")
		var got []string
		for _, h := range p.hosts {
			got = append(got, h.address)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%v, want %v", got, test.want)
		}
	}
}
