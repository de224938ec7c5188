package main

// pagingMutants break the checks of walle.read().
func pagingMutants() []mutant {
	const dir, exact = "pgfront/paging", "a follower stays in one history, and skips no entry"
	restless := test{dir, "^TestRestlessLog$"}
	return []mutant{
		{name: "paging: a new term is accepted without a check", dir: dir, file: "page.go", rests: exact, test: restless,
			old: "case next.Term != p.checked.Term:", new: "case false:"},
		{name: "paging: a search returns entries of a later recovery", dir: dir, file: "page.go", rests: exact, test: restless,
			old: " && next.Term > p.checked.Term:", new: " && false:"},
		{name: "paging: silence passes for the end", dir: dir, file: "page.go", rests: exact, test: restless,
			old: "p.hasWaited = b.Commit, true, isLast", new: "p.hasWaited = p.commit, true, isLast"},
	}
}
