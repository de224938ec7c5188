package rig

// A Location is a node's region, zone and host. The names are unique in the whole cluster. Nodes with the same Host
// still have a network namespace each, so that a fault can also strike only one of them.
type Location struct{ Region, Zone, Host string }

func (l Location) flags() []string {
	if l == (Location{}) {
		return nil
	}
	return []string{"--region", l.Region, "--zone", l.Zone, "--host-name", l.Host}
}

// A Slot is the place of one node in a layout.
type Slot struct {
	Location
	DiskPercent int64 // its disk's size, in percent of Config.Disk
}

// Fleet returns the layout of twelve nodes with unequal disks, on six hosts in three regions. Each host of eu and us is
// a zone, and both hosts of ap share one. The first three nodes are in different regions, and the regions are equally large.
func Fleet() []Slot {
	eu1, eu2 := Location{"eu", "eu-a", "eu1"}, Location{"eu", "eu-b", "eu2"}
	us1, us2 := Location{"us", "us-a", "us1"}, Location{"us", "us-b", "us2"}
	ap1, ap2 := Location{"ap", "ap-a", "ap1"}, Location{"ap", "ap-a", "ap2"}
	return []Slot{
		{eu1, 125}, {us1, 100}, {ap1, 75},
		{eu2, 100}, {us2, 125}, {ap2, 150},
		{eu1, 75}, {us1, 75}, {ap1, 100},
		{eu2, 100}, {us2, 100}, {ap2, 75},
	}
}
