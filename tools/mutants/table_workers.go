package main

// workerMutants make a consumer with workers skip, repeat or reorder entries, or keep its workers waiting.
func workerMutants() []mutant {
	const queue, dispatch = "consumer/queue", "consumer/dispatch"
	inQueue, scenes := test{queue, ""}, test{"server/sim", "^TestDispatcher"}
	list := []mutant{
		{name: "workers get a key's later entry after one that was not remembered", dir: queue, file: "intake.go", rests: "W1",
			old: "if head.partial || len(head.next)", new: "if len(head.next)"},
		{name: "workers lose the entries behind a key at a takeover", dir: queue, file: "record.go", rests: "W1",
			test: inQueue, old: "if it.hasSeveral() {", new: "if it.partial {"},
		{name: "workers' position passes a parked entry", dir: queue, file: "queue.go", rests: "W1",
			old: "q.first(Ready, InFlight, Delayed, Parked) - 1", new: "q.first(Ready, InFlight, Delayed) - 1"},
		{name: "workers skip the ids that a recovery issues again", dir: queue, file: "record.go", rests: "W1",
			test: inQueue, old: "q.cursor = min(q.cursor, surviving)", new: ""},
		{name: "workers get the next entry of a key that is delayed", dir: queue, file: "intake.go", rests: "W2",
			old: "if head == nil {", new: "if head == nil || head.Phase == Delayed {"},
		{name: "workers' deliveries are forgotten at a takeover", dir: dispatch, file: "journal.go", rests: "W3",
			old: "if p.AckedAt.IsZero() {", new: "if true {"},
		{name: "workers have half of their timeout", dir: queue, file: "delivery.go", rests: "W4",
			old: "it.due = q.Now.Clock + it.Wait", new: "it.due = q.Now.Clock + it.Wait/2"},
		{name: "workers' timeouts do not begin again at a takeover", dir: queue, file: "record.go", rests: "W4",
			test: inQueue, old: "q.starting = slices.Collect(q.Items(InFlight))", new: ""},
		{name: "workers can use the receipt of an earlier delivery", dir: queue, file: "delivery.go", rests: "W5",
			test: inQueue, old: " || it.Worker.Token != token:", new: ":"},
		{name: "workers wait for a timeout after a lost answer", dir: dispatch, file: "service.go", rests: "W3",
			test: scenes, old: "c.Verb = repeat", new: "c.Verb = receive"},
		{name: "workers are not rung", dir: "sequencer", file: "dispatcher.go", rests: "a waiting worker is woken",
			test: scenes, old: "if round.Ring {", new: "if false {"},
	}
	for i := range list {
		list[i].hunter = workers
	}
	return list
}
