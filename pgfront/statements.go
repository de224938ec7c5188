package pgfront

import (
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/claim"
	"github.com/walle-log/walle/pgfront/statement/consume"
	"github.com/walle-log/walle/pgfront/statement/copying"
	"github.com/walle-log/walle/pgfront/statement/insert"
)

// newStatementTable returns the table of statements. Each row describes one kind of statement: the function that
// handles it, the right that it needs, and the rules that the session applies around that function. A statement uses
// the first row that matches it. kind.go explains the columns, and docs/internals/recipes.md explains how to add a
// statement.
func newStatementTable() statementTable {
	const ddl = writes | audited | notInBlock
	return tableOf(
		// Appending
		planned(insert.NewPlan, perObject, writes|queries),
		planned(copying.PlanRestore, perObject, ddl).when(copying.IsRestore),
		planned(copying.NewPlan, perObject, writes|queries).when(copying.IsFrom),
		planned(claim.Plan, perObject, audited|closesGroup),
		planned(claim.PlanRenew, perObject, none),
		task(claim.Release, perObject, audited|closesGroup),
		own("SETTLE STREAM", planned(claim.PlanSettle, perObject, notInBlock)),

		// Reading
		planned(statement.PlanSelect, perObject, queries),
		planned(statement.PlanTail, perObject, queries),
		planned(copying.NewPlan, perObject, queries),
		protocolPlan(planExplain, perObject, queries),
		planned(planLock, perObject, queries),
		task(session.Listen, perObject, none),
		task(session.Unlisten, anyRole, none),

		// Tables
		drafted(admin.CreateStream).when(createsTable).explain(admin.ExplainCreateStream),
		drafted(admin.AlterStream).when(altersTable).explain(admin.ExplainAlterStream),
		drafted(admin.DropTable),
		drafted(admin.CreateIndex),
		drafted(admin.DropIndex),
		drafted(admin.RenameRelation),
		drafted(admin.Comment),
		command(admin.CreateSchema, anyRole, none),

		// Streams
		command(admin.CreateStream, perObject, ddl).explain(admin.ExplainCreateStream),
		command(admin.AlterStream, superuser, ddl).when(admin.IsRecovery).explain(admin.ExplainAlterStream),
		command(admin.AlterStream, perObject, ddl).explain(admin.ExplainAlterStream),
		command(admin.DropStream, perObject, ddl),
		planned(planTrim, perObject, ddl),

		// Consumers. CLAIM, RENEW and RELEASE of a consumer use the same rows as those of a stream.
		planned(consume.PlanAck, perObject, writes|notInBlock),
		planned(consume.PlanReceive, perObject, writes|notInBlock),
		planned(consume.PlanReceipts, perObject, writes|notInBlock),
		planned(consume.PlanControl, perObject, ddl),
		planned(consume.PlanCreateConsumer, perObject, ddl).explain(admin.ExplainCreateConsumer),
		planned(consume.PlanRestart, perObject, ddl).when(consume.IsRestart),
		command(admin.AlterConsumer, superuser, ddl).when(admin.IsConsumerRecovery),
		command(admin.AlterConsumer, perObject, ddl),
		command(admin.GrantConsumer, perObject, ddl),
		command(admin.DropConsumer, perObject, ddl),

		// Nodes and clusters. The function own adds a statement to the grammar.
		own("ALTER NODE", command(admin.AlterNode, superuser, ddl).explain(admin.ExplainAlterNode)),
		own("DROP NODE", command(admin.DropNode, superuser, ddl).explain(admin.ExplainDropNode)),
		own("CREATE CLUSTER", command(admin.CreateCluster, superuser, ddl)),
		own("ALTER CLUSTER", command(admin.AlterCluster, superuser, ddl)),
		own("DROP CLUSTER", command(admin.DropCluster, superuser, ddl)),
		own("RECORD BACKUP", command(admin.RecordBackup, perObject, ddl)),
		own("ADOPT ARCHIVE", command(admin.AdoptArchive, superuser, ddl)),
		task(vacuumFull, superuser, ddl),

		// Roles and rights
		drafted(admin.CreateRole),
		drafted(admin.AlterRole),
		drafted(admin.SetRoleDefault),
		drafted(admin.RenameRole),
		drafted(admin.DropRole),
		drafted(admin.GrantRole),
		drafted(admin.Grant),
		drafted(admin.AlterDefaults),
		drafted(admin.AlterOwner),
		drafted(admin.ReassignOwned),
		command(admin.DropOwned, perObject, ddl),

		// Transactions
		task(session.Begin, anyRole, none),
		returning(nil, session.Commit, anyRole, afterFailure),
		task(session.Rollback, anyRole, afterFailure),
		task(session.SetSavepoint, anyRole, none),
		task(session.ReleaseSavepoint, anyRole, none),
		task(session.RollbackTo, anyRole, afterFailure),
		task(setTransaction, anyRole, none),
		task(session.SetConstraints, anyRole, none),

		// Settings. Any statement that sets the role is audited: see RoleRequested in package session.
		task(set, perObject, none),
		task(reset, perObject, none),
		planned(planShow, perObject, none),
		protocolTask(discardAll, anyRole, notInBlock).when(isDiscardAll),
		task(session.DiscardSequences, anyRole, none).when(isDiscardSequences),
		task(discardNothing, anyRole, none),

		// Statements that are accepted for compatibility, but change nothing
		command(admin.CreateExtension, anyRole, none),
		command(admin.AlterIndex, perObject, none),
		planned(planAnalyze, perObject, none),

		// Prepared statements and cursors. EXECUTE applies the row of the statement that it runs.
		protocolTask(prepare, anyRole, none),
		protocolPlan(planExecute, perObject, none),
		protocolTask(deallocate, anyRole, none),
		protocolPlan(planDeclare, perObject, none),
		protocolPlan(planFetch, perObject, none),
		protocolTask(closeCursor, anyRole, none),

		// The empty query, and statements that WALLE does not support
		planned(planEmpty, anyRole, none),
		planned(planUnsupported, anyRole, none),
	)
}

func createsTable(stmt *sql.CreateStream) bool { return stmt.Table && !stmt.OrAlter }

// altersTable reports whether an ALTER changes a table's definition. Setting options does not count, because options
// only control where and for how long the table is stored.
func altersTable(stmt *sql.AlterStream) bool {
	switch action := stmt.Action.(type) {
	case sql.SetOptions:
		// All options were PostgreSQL storage parameters, which the parser drops.
		return stmt.Table && len(action.Options) == 0
	case sql.ResetOptions:
		return stmt.Table && len(action.Options) == 0
	}
	return stmt.Table
}
