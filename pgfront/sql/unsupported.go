package sql

import "strings"

// unsupported returns an Unsupported that names the statement by its first words.
func (p piece) unsupported(src Source) *Unsupported {
	what := p.command()
	return &Unsupported{Source: src, What: what, Hint: hintFor(what)}
}

// command returns the words of a statement that say what it does, such as UPDATE, CREATE TABLE or DROP MATERIALIZED
// VIEW.
func (p piece) command() string {
	first := strings.ToUpper(p.text(p.tokens[0]))
	switch first {
	case "WITH":
		return p.commandOfWith()
	case "TRUNCATE":
		return "TRUNCATE"
	case "CREATE", "DROP", "ALTER", "COMMIT", "ROLLBACK", "PREPARE":
	default:
		return first
	}
	words := []string{first}
	for _, t := range p.tokens[1:] {
		word := strings.ToUpper(p.text(t))
		if isNoise(word) {
			continue
		}
		words = append(words, word)
		if !isAdjective(word) {
			break
		}
	}
	return strings.Join(words, " ")
}

// commandOfWith returns the main verb of a statement that starts with WITH. The WITH queries cannot confuse the
// search, because their bodies are in brackets.
func (p piece) commandOfWith() string {
	for _, word := range []string{"update", "delete", "merge"} {
		if p.find(word) > 0 {
			return strings.ToUpper(word)
		}
	}
	return "WITH"
}

// isNoise reports whether a word is a modifier, such as TEMPORARY, that does not change the kind of object.
func isNoise(word string) bool {
	switch word {
	case "OR", "REPLACE", "UNIQUE", "TEMP", "TEMPORARY", "GLOBAL", "LOCAL", "UNLOGGED",
		"RECURSIVE", "TRUSTED", "PROCEDURAL", "CONSTRAINT":
		return true
	}
	return false
}

// isAdjective reports whether a word forms one name with the next word, as in MATERIALIZED VIEW.
func isAdjective(word string) bool {
	switch word {
	case "MATERIALIZED", "FOREIGN", "EVENT", "TEXT", "SEARCH", "ACCESS", "DEFAULT":
		return true
	}
	return false
}

// HintImport is appended to the hint of each error that loading a pg_dump script can run into.
const HintImport = `A dump does not load as it is: follow "Import from PostgreSQL" in docs/guide/programs.md.`

// hintFor says what to use instead.
func hintFor(what string) string {
	switch what {
	case "UPDATE", "MERGE":
		return "Entries never change. Append a new one with INSERT."
	case "DELETE":
		return hintFor("TRUNCATE") + " To erase personal data, use walle restore --erase: see docs/guide/erase.md."
	case "TRUNCATE":
		return "Use TRIM STREAM name TO entry_id to drop the entries below it, or DROP STREAM."
	case "CREATE TABLE":
		return hintTableAs
	case "CREATE FOREIGN TABLE", "DROP FOREIGN TABLE", "ALTER FOREIGN TABLE":
		return "Leave out FOREIGN."
	case "CREATE SEQUENCE", "DROP SEQUENCE":
		return "A counter belongs to its table. Declare a column as bigserial in CREATE TABLE. " + HintImport
	case "ALTER SEQUENCE":
		return "CREATE TABLE declares a counter. To move it, use SELECT setval(pg_get_serial_sequence('table', 'column'), number). " + HintImport
	case "CREATE TYPE", "CREATE DOMAIN":
		return "Use a built-in type with a check, such as text CHECK (state IN ('new', 'done'))."
	case "CREATE TRIGGER":
		return "DEFAULT and CHECK fill in and test a row. A consumer or LISTEN reacts to new rows."
	case "ALTER INDEX":
		return "An index can be renamed. For another change, create a new index and drop the old one."
	case "CREATE VIEW", "CREATE MATERIALIZED VIEW":
		return "Use WITH in the query."
	case "CREATE DATABASE":
		return "A database is a cluster of nodes. Start its nodes with walle start, then name it here with CREATE CLUSTER."
	case "DROP DATABASE":
		return "A database is a cluster of nodes. DROP CLUSTER removes its name here."
	case "CREATE SCHEMA", "DROP SCHEMA":
		return "Streams and tables live in schema public. Use a prefix in their names instead."
	case "CREATE EXTENSION", "ALTER EXTENSION", "DROP EXTENSION":
		return "The only extensions are pg_stat_statements, uuid-ossp, pgcrypto and plpgsql. They are built in, as is gen_random_uuid()."
	case "LOCK":
		return "Use CLAIM STREAM name to be its only writer. Only IN ACCESS SHARE MODE is accepted."
	case "NOTIFY":
		return "Append with INSERT; LISTEN and TAIL STREAM tell of it."
	case "VACUUM":
		return "Streams need no maintenance. VACUUM FULL, without a table, removes deleted data from the files of all nodes."
	case "REINDEX", "CLUSTER":
		return "Streams need no maintenance."
	case "PREPARE TRANSACTION", "COMMIT PREPARED", "ROLLBACK PREPARED":
		return "Use COMMIT."
	}
	return ""
}
