package network

import (
	"slices"
	"time"
)

// A Rule is what a fault does to packets on some links. Host 0 is the clients.
type Rule struct {
	Link    Link
	Loss    float64       // chance that a packet is lost
	Double  float64       // chance that it arrives twice
	Delay   time.Duration // the maximum delay; each packet gets its own delay, so packets overtake each other
	Latency time.Duration // is added to the delay of every packet
	Rate    int           // bytes a second that each link carries in each direction; 0 is no limit
}

// A Link reports whether a rule applies to the packets from one host to another.
type Link func(from, to int) bool

// OneWay returns the links from some hosts to others.
func OneWay(senders, receivers []int) Link {
	return func(from, to int) bool { return slices.Contains(senders, from) && slices.Contains(receivers, to) }
}

// Between returns the links between two sets of hosts, in both directions.
func Between(some, others []int) Link {
	link := OneWay(some, others)
	return func(from, to int) bool { return link(from, to) || link(to, from) }
}

// Distance tells how long a packet travels from one node to another.
type Distance func(from, to int) time.Duration
