package network

import "time"

// A Rule is what a fault does to packets on some links. Host 0 is the clients.
type Rule struct {
	Link   func(from, to int) bool
	Loss   float64       // chance that a packet is lost
	Double float64       // chance that it arrives twice
	Delay  time.Duration // maximum; each packet has its own delay, so packets overtake each other
	Rate   int           // bytes a second that each link carries in each direction; 0 is no limit
}

// Between returns the links between some nodes and all other nodes, both ways.
func Between(some map[int]bool) func(from, to int) bool {
	return func(from, to int) bool { return from != 0 && to != 0 && some[from] != some[to] }
}

// Distance tells how long a packet travels from one node to another.
type Distance func(from, to int) time.Duration
