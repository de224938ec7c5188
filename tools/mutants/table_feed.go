package main

// feedMutants break the followers that share a connection in package client.
func feedMutants() []mutant {
	const exact = "a follower skips no entry"
	return []mutant{
		{name: "feed: a follower that has fallen behind continues at the oldest kept entry",
			dir: "client", file: "feed.go", rests: exact, test: test{"client", "^TestSlowFollower$"},
			old: "int(at.Entry - f.base.Entry)", new: "max(0, int(at.Entry - f.base.Entry))"},
		{name: "feed: the follower of a quiet key stays behind",
			dir: "client", file: "feed.go", rests: exact, test: test{"client", "^TestFeedCarriesQuietKey$"},
			old: "*at = quietTo", new: ""},
		{name: "feed: a follower joins another history",
			dir: "client", file: "feed.go", rests: exact, test: test{"client", "^TestFeedComparesTerms$"},
			old: "term != at.Term && ", new: "false && "},
	}
}
