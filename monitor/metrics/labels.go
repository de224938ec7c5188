package metrics

// This file has the values of labels. Dashboards and alerts depend on them, so they never change.

// AppendOutcome is how an append has ended.
type AppendOutcome int

const (
	appendCommitted   AppendOutcome = iota
	AppendUnknown                   // the append may have been committed
	AppendUnavailable               // no majority has answered
	AppendDiskFull
	AppendFenced
	AppendRejected // because of what the client asked for: a conflict, a limit, a missing claim or privilege
)

var appendOutcomes = [...]string{"committed", "unknown", "unavailable", "disk_full", "fenced", "rejected"}

// StatementKind groups statements that take similar time.
type StatementKind int

const (
	StatementSelect StatementKind = iota
	StatementInsert
	StatementCopy
	StatementCommit
	StatementClaim
	StatementDDL
	StatementOther
)

var statementKinds = [...]string{"select", "insert", "copy", "commit", "claim", "ddl", "other"}

// ClaimOutcome is how the attempt to claim has ended.
type ClaimOutcome string

const (
	ClaimWon       ClaimOutcome = "won"
	ClaimHeld      ClaimOutcome = "held" // another writer holds the claim
	ClaimCancelled ClaimOutcome = "cancelled"
	ClaimFailed    ClaimOutcome = "failed"
)

var claimOutcomes = []ClaimOutcome{ClaimWon, ClaimHeld, ClaimCancelled, ClaimFailed}

// ClaimEnd is why a session no longer holds a claim.
type ClaimEnd string

const (
	EndReleased  ClaimEnd = "released"
	EndAbandoned ClaimEnd = "abandoned" // its lease is left to expire, as when the connection breaks
	EndFenced    ClaimEnd = "fenced"
	EndRevoked   ClaimEnd = "revoked"
	EndDropped   ClaimEnd = "dropped" // the stream was dropped
)

var claimEnds = []ClaimEnd{EndReleased, EndAbandoned, EndFenced, EndRevoked, EndDropped}

// ClaimLoss is why a session has lost a claim that it has not released. docs/operations/leaders.md explains each.
type ClaimLoss string

const (
	LossNotRenewed   ClaimLoss = "not_renewed"
	LossNoMajority   ClaimLoss = "no_majority"
	LossSessionEnded ClaimLoss = "session_ended"
	LossNodeStopped  ClaimLoss = "node_stopped"
	LossForced       ClaimLoss = "forced"
	LossRevoked      ClaimLoss = "revoked"
	LossMaxLease     ClaimLoss = "max_lease"
	LossDropped      ClaimLoss = "dropped"
	LossRecovery     ClaimLoss = "recovery"
	LossRestarted    ClaimLoss = "restarted"
)

var claimLosses = []ClaimLoss{
	LossNotRenewed, LossNoMajority, LossSessionEnded, LossNodeStopped, LossForced, LossRevoked, LossMaxLease, LossDropped,
	LossRecovery, LossRestarted,
}

// Refusal is the reason why a client was refused a session.
type Refusal string

const (
	RefusedLimit          Refusal = "limit"
	RefusedAuthentication Refusal = "authentication"
	RefusedUnavailable    Refusal = "unavailable" // the node is starting or stopping
	RefusedOther          Refusal = "other"
)

var refusals = []Refusal{RefusedLimit, RefusedAuthentication, RefusedUnavailable, RefusedOther}

// errorClasses are the usual classes of SQLSTATEs. The series of any other class appears with the first error of that
// class.
var errorClasses = []string{"08", "0A", "22", "23", "25", "40", "42", "53", "54", "55", "57", "58", "XX"}
