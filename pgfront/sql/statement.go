package sql

import pg_query "github.com/pganalyze/pg_query_go/v5"

// Statement is one parsed statement. Its dynamic type, a pointer to a struct that embeds a Source, identifies the
// kind of statement. Statements are immutable, so sessions can share them through a Cache.
type Statement interface {
	// Tag is the command tag without counts: "INSERT", "CREATE STREAM".
	Tag() string
	// Text is the statement's own text, from its first to its last token.
	Text() string
	// Fingerprint and Normalized describe the statement without its values. Fingerprint returns a hash, and Normalized
	// returns the text.
	Fingerprint() uint64
	Normalized() string
	// Offset is where Text begins in the query, in bytes.
	Offset() int
	// WholeText is the query that the statement was read from, which may have other statements. It is not for display.
	WholeText() string
	// Footprint estimates how many bytes the statement takes in memory, with its WholeText.
	Footprint() int64
	// Params returns the highest n among the parameters $n that the statement refers to.
	Params() int
	// Position turns a Location of the statement or of its pg_query nodes into the position that the client is told,
	// which is a 1-based character position in the whole query.
	Position(location int32) int
}

// Source is the part of a query that one statement was read from. Every
// statement embeds one.
type Source struct {
	query  string
	base   int // the byte offset in the query that location 0 refers to
	offset int // the statement's byte range in the query
	end    int
	params int
	tag    string // the command tag of an OwnStatement
	tokens int
	shown  string // the text with its secrets masked; "" if the statement has no secret

	fingerprint uint64
}

// Name is the name of a stream or of another relation, as it was written.
// Schema and Database are empty when they were not given.
type Name struct {
	Database string
	Schema   string
	Name     string
	Location int32
}

// Column is a column name in a list of columns.
type Column struct {
	Name     string
	Location int32
}

// Option is one entry of WITH (name = value, …) or of a similar list. A name without a value stands for name = true.
type Option struct {
	Name     string // in lower case
	Kind     OptionKind
	Value    string // "true" or "false" for a boolean; empty for a list
	List     []string
	Location int32

	Expression *pg_query.Node // set if the kind is OptionParameter
}

// OptionKind is how an option's value was written.
type OptionKind uint8

const (
	OptionBool      OptionKind = iota // true, false, on, off, or no value at all
	OptionNumber                      // 3, -1, 2.5
	OptionString                      // '10s'
	OptionWord                        // csv
	OptionList                        // (a, b): only in COPY
	OptionStar                        // *: only in COPY
	OptionParameter                   // $1, NULL, or an expression like '5s'::interval: only in CLAIM and RENEW
)

// CreateStream is CREATE STREAM [IF NOT EXISTS] s [(column type, …)] [WITH (…)].
type CreateStream struct {
	Source
	Stream      Name
	IfNotExists bool
	OrAlter     bool        // CREATE OR ALTER, which excludes IfNotExists
	Columns     []ColumnDef // nil for a stream of bytes
	Unique      []UniqueKey
	Checks      []CheckDef
	Table       bool // the statement was written as CREATE TABLE
	Options     []Option
}

// DropStream is DROP STREAM [IF EXISTS] s [CASCADE | RESTRICT] [FORCE].
type DropStream struct {
	Source
	Stream   Name
	IfExists bool
	Cascade  bool
	Force    bool
}

// AlterStream is ALTER STREAM [IF EXISTS] s followed by one action.
type AlterStream struct {
	Source
	Stream   Name
	IfExists bool
	Action   AlterAction
	Table    bool // the statement was written as ALTER TABLE
	// The kind of relation that the statement expects, such as "a view", if a stream cannot be of that kind.
	Other string
}

// ClaimStream is CLAIM STREAM s [WAIT | NOWAIT | FORCE] [WITH (…)], or CLAIM CONSUMER: see OfConsumer.
type ClaimStream struct {
	Source
	Stream  Name
	Mode    ClaimMode
	Options []Option
}

// ClaimMode says what a claim does if the stream has a live writer.
type ClaimMode uint8

const (
	ClaimWait   ClaimMode = iota // wait until the writer's lease lapses
	ClaimNoWait                  // give up at once
	ClaimForce                   // fence the writer
)

// RenewStream is RENEW STREAM s [WITH (…)].
type RenewStream struct {
	Source
	Stream  Name
	Options []Option
}

// ReleaseStream is RELEASE STREAM s.
type ReleaseStream struct {
	Source
	Stream Name
}

// TrimStream is TRIM STREAM s TO n [FORCE], which deletes the entries below n. The form with BEFORE takes an entry id
// or a time.
type TrimStream struct {
	Source
	Stream Name
	Before bool
	To     Value
	Force  bool // also delete entries that a consumer holds, or that only look like a service's state
}

// TailStream is TAIL STREAM s [FROM n] [WHERE condition].
type TailStream struct {
	Source
	Stream Name
	From   *Value         // if nil, the tail begins with the next entry that is committed
	Where  *pg_query.Node // if nil, every entry is returned
}

// Insert is INSERT INTO s. It has Rows, or a Query that makes them.
type Insert struct {
	Source
	Stream  Name
	Alias   string   // the name in AS alias, which RETURNING may use
	Columns []Column // an empty list means every column, in order
	// Rows are the rows of VALUES. DEFAULT VALUES is one row without values.
	Rows [][]Value
	// Query is the SELECT of INSERT … SELECT, and of any VALUES that is more
	// than a plain list. It carries the statement's WITH.
	Query               *pg_query.SelectStmt
	OverridingSystem    bool // OVERRIDING SYSTEM VALUE
	OnConflictDoNothing bool
	ConflictColumns     []Column       // the columns in a clause such as ON CONFLICT (entry_id)
	ConflictConstraint  string         // the name in ON CONFLICT ON CONSTRAINT name
	Returning           *ReturningList // nil: no RETURNING
}

// ReturningList is the target list of RETURNING. Each element is a pg_query.ResTarget.
type ReturningList struct{ Targets []*pg_query.Node }

// Select is SELECT, VALUES or TABLE.
type Select struct {
	Source
	Stmt *pg_query.SelectStmt
}

// Explain is EXPLAIN, with the statement that it explains.
type Explain struct {
	Source
	Analyze   bool
	Verbose   bool
	Format    ExplainFormat
	Options   []Option // all of them, as written
	Statement Statement
}

// ExplainFormat is the shape of EXPLAIN's answer.
type ExplainFormat uint8

const (
	ExplainText ExplainFormat = iota
	ExplainJSON
)

// Copy is COPY s FROM STDIN, COPY s TO STDOUT, and COPY (query) TO STDOUT.
type Copy struct {
	Source
	From    bool      // FROM STDIN; otherwise TO STDOUT
	Stream  Name      // empty when there is a Query
	Query   Statement // *Select or *TailStream, or nil
	Columns []Column
	Options []Option
	Where   *pg_query.Node // the condition in COPY … FROM STDIN WHERE
}

// Begin is BEGIN and START TRANSACTION.
type Begin struct {
	Source
	Modes TransactionModes
	start bool
}

// TransactionModes are the modes that BEGIN and SET TRANSACTION request. An omitted mode is empty or nil.
type TransactionModes struct {
	Isolation  string // "read committed", "serializable", …
	ReadOnly   *bool
	Deferrable *bool
}

// Commit is COMMIT and END.
type Commit struct {
	Source
	Chain bool
}

// Rollback is ROLLBACK and ABORT.
type Rollback struct {
	Source
	Chain bool
}

// Savepoint is SAVEPOINT name.
type Savepoint struct {
	Source
	Name string
}

// ReleaseSavepoint is RELEASE [SAVEPOINT] name.
type ReleaseSavepoint struct {
	Source
	Name string
}

// RollbackTo is ROLLBACK TO [SAVEPOINT] name.
type RollbackTo struct {
	Source
	Name string
}

// Set is SET name = values. SET TIME ZONE and SET NAMES also parse to a Set, with the name of the setting that they
// change.
type Set struct {
	Source
	Name    string // in lower case
	Values  []string
	Default bool // TO DEFAULT: there are no Values
	Local   bool // until the end of the transaction
}

// SetTransaction is SET TRANSACTION. If the field Session is true, it is SET SESSION CHARACTERISTICS AS TRANSACTION
// instead.
type SetTransaction struct {
	Source
	Modes   TransactionModes
	Session bool
}

// Show is SHOW name, or SHOW ALL.
type Show struct {
	Source
	Name string // empty if All is set
	All  bool
}

// Reset is RESET name, or RESET ALL.
type Reset struct {
	Source
	Name string // empty if All is set
	All  bool
}

// Discard is DISCARD ALL, PLANS, SEQUENCES or TEMP.
type Discard struct {
	Source
	Target string // the word after DISCARD, in upper case
}

// SetConstraints is SET CONSTRAINTS.
type SetConstraints struct {
	Source
	First    string // the first constraint that is named; empty with ALL
	Deferred bool
}

// Prepare is PREPARE name (types) AS statement. The parameters are the inner
// statement's: Params of the Prepare itself is 0.
type Prepare struct {
	Source
	Name      string
	Types     []*pg_query.TypeName
	Statement Statement
}

// Execute is EXECUTE name (arguments).
type Execute struct {
	Source
	Name string
	Args []Value
}

// Deallocate is DEALLOCATE name, or DEALLOCATE ALL.
type Deallocate struct {
	Source
	Name string // empty if All is set
	All  bool
}

// DeclareCursor is DECLARE name CURSOR FOR query.
type DeclareCursor struct {
	Source
	Name     string
	Binary   bool
	Scroll   bool
	NoScroll bool
	Hold     bool
	Query    Statement // *Select or *TailStream
}

// Fetch is FETCH, and MOVE when Move is set.
type Fetch struct {
	Source
	Cursor    string
	Direction FetchDirection
	Count     int64 // the value FetchAll means no limit
	Move      bool
}

// FetchDirection says how Fetch.Count is interpreted.
type FetchDirection uint8

const (
	FetchForward FetchDirection = iota
	FetchBackward
	FetchAbsolute
	FetchRelative
)

// FetchAll is the Count of FETCH ALL.
const FetchAll = int64(1<<63 - 1)

// CloseCursor is CLOSE name, or CLOSE ALL.
type CloseCursor struct {
	Source
	Name string // empty if All is set
	All  bool
}

// Listen is LISTEN channel.
type Listen struct {
	Source
	Channel string
}

// Unlisten is UNLISTEN channel, or UNLISTEN *.
type Unlisten struct {
	Source
	Channel string // empty if All is set
	All     bool
}

// Empty is a query without a statement in it. Only ParseOne returns it.
type Empty struct{ Source }

// Unsupported is a valid SQL statement that WALLE does not implement. It is a statement rather than a parse error so
// that other errors can take precedence, such as the one for a failed transaction.
type Unsupported struct {
	Source
	What string // "UPDATE", "CREATE TABLE"
	Hint string // what to use instead; may be empty
}
