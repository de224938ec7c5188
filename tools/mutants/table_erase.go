package main

// eraseMutants let "walle restore --erase" succeed although it has left values behind, or has lost entries.
func eraseMutants() []mutant {
	const backup, gone = "cmd/walle/backup", "erased values are gone"
	erases := test{backup, "^TestErase$"}
	return []mutant{
		{name: "erase: dropped columns keep their values", dir: backup + "/erase", file: "columns.go", rests: gone, test: erases,
			old: "if c.Dropped {", new: "if false {"},
		{name: "erase: workers' errors are restored", dir: backup, file: "erase.go", rests: gone, test: erases,
			old: "q.HideErrors()", new: ""},
		{name: "erase: the backup may lack later entries", dir: backup, file: "erase.go", rests: "no entry is lost", test: erases,
			old: "*tail > j.Last.ID && !r.cut", new: "false"},
	}
}
