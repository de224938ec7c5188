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
			old: "q.first(Ready, InFlight, Delayed, Parked, Seeking)", new: "q.first(Ready, InFlight, Delayed, Seeking)"},
		{name: "workers skip the ids that a recovery issues again", dir: queue, file: "rebuild.go", rests: "W1",
			test: inQueue, old: "q.cursor = min(q.cursor, surviving)", new: ""},
		{name: "workers get the next entry of a key that is delayed", dir: queue, file: "intake.go", rests: "W2",
			test: test{"consumer/queue", "^TestModel$"},
			old:  "if head == nil {", new: "if head == nil || head.Phase == Delayed {"},
		{name: "workers' deliveries are forgotten at a takeover", dir: dispatch, file: "journal.go", rests: "W3",
			old: "if p.AckedAt.IsZero() {", new: "if true {"},
		{name: "workers' timeouts seem to begin again with each record", dir: queue, file: "observe.go", rests: "W4",
			test: test{"consumer/queue", "^TestDueAt$"}, old: "it.recorded-now.Clock", new: "it.due-now.Clock"},
		{name: "workers have half of their timeout", dir: queue, file: "delivery.go", rests: "W4",
			old: "it.due = q.Now.Clock + it.Wait", new: "it.due = q.Now.Clock + it.Wait/2"},
		{name: "workers' timeouts do not begin again at a takeover", dir: queue, file: "rebuild.go", rests: "W4",
			test: inQueue, old: "q.starting = slices.Collect(q.Items(InFlight))", new: ""},
		{name: "workers can use the receipt of an earlier delivery", dir: queue, file: "delivery.go", rests: "W5",
			test: inQueue, old: " || it.Worker.Token != token:", new: ":"},
		{name: "workers wait for a timeout after a lost answer", dir: dispatch, file: "service.go", rests: "W3",
			test: scenes, old: "c.Verb = repeat", new: "c.Verb = receive"},
		{name: "workers are not rung", dir: "sequencer", file: "dispatcher.go", rests: "a waiting worker is woken",
			test: scenes, old: "if round.Ring {", new: "if false {"},
		{name: "workers' scheduled jobs are admitted by the clock", dir: queue, file: "intake.go", rests: "W7",
			test: inQueue, old: "case e.Due == 0:", new: "case e.Due <= q.Now.Wall:"},
		{name: "workers' scheduled jobs come early after a jump of the clock", dir: queue, file: "intake.go", rests: "W7",
			test: inQueue, old: "it != nil && e.Due > q.Now.Wall", new: "it != nil && false"},
		{name: "workers' scheduled jobs leave the horizon behind", dir: queue, file: "agenda.go", rests: "W7",
			test: inQueue, old: "a.horizon = next", new: ""},
		{name: "workers' scheduled jobs join a stretch that is being read", dir: queue, file: "agenda.go", rests: "W7",
			test: inQueue, old: " || a.isSurveyed(s) {", new: " {"},
		{name: "workers' released jobs return with a survey", dir: queue, file: "agenda.go", rests: "W7",
			test: test{queue, "^TestReleaseDuringSurvey$"}, old: "if a.isSurveyed(s) { //", new: "if false { //"},
		{name: "workers' scheduled jobs hold no position", dir: queue, file: "queue.go", rests: "W1",
			test: inQueue, old: ", q.agenda.first()) - 1", new: ") - 1"},
		{name: "workers' filtered jobs are found by a survey", dir: queue, file: "survey.go", rests: "W1",
			test: inQueue, old: "e.Excluded || ", new: ""},
		{name: "workers' cancelled jobs return after a takeover", dir: queue, file: "record.go", rests: "W8",
			test: inQueue, old: "q.cancelled.ids.Insert(id)", new: "_ = id"},
		{name: "workers' cancelled jobs hide those that get their ids", dir: queue, file: "rebuild.go", rests: "W1",
			test: inQueue, old: "ok && id > surviving", new: "ok && false"},
		{name: "workers' trimmed jobs take kept ones along", dir: queue, file: "control.go", rests: "W1",
			test: inQueue, old: "min(q.kept-1, q.cursor)", new: "q.cursor"},
		{name: "workers' finished jobs return after a gap in the records", dir: queue, file: "rebuild.go", rests: "W8",
			test: inQueue, old: "finished = append(finished, it.ID)", new: ""},
		{name: "workers' paused jobs are delivered", dir: queue, file: "delivery.go", rests: "a pause holds",
			test: inQueue, old: "q.Flow.Paused == state.On", new: "q.Flow.Paused == state.Off"},
		{name: "workers' postponed jobs lose an attempt", dir: queue, file: "delivery.go", rests: "only failures count",
			test: inQueue, old: "it.Attempts--", new: ""},
		{name: "workers' late jobs are finished by an earlier receipt", dir: queue, file: "delivery.go", rests: "W5",
			test: inQueue, old: "it.timedOut && it.Worker.Token == token", new: "it.timeouts > 0"},
		{name: "workers' scheduled jobs run early after a jump of the clock", dir: queue, file: "control.go", rests: "W7",
			test: inQueue, old: "q.items[id].Worker == Worker{}", new: "false"},
	}
	for i := range list {
		list[i].hunter = workers
	}
	return list
}
