package client

// now is the clock of leases. It is a variable because testing/synctest cannot replace the system's clock.
var now = readClock
