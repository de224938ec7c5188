package checks

import (
	"go/ast"
	"go/importer"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const sqlParser = "github.com/pganalyze/pg_query_go/v5"

// harmlessFields are the fields of the parse tree that no code reads, by the reason why no statement depends on them.
// A star stands for any node, or any field.
var harmlessFields = map[string]string{
	"only PostgreSQL's analysis or its own commands set them": `
		*.Xpr AlterTableCmd.Recurse CaseExpr.Casecollid CaseExpr.Casetype CoalesceExpr.Coalescecollid
		CoalesceExpr.Coalescetype ColumnDef.CollOid ColumnDef.CookedDefault ColumnDef.Generated ColumnDef.Identity
		ColumnDef.IdentitySequence ColumnDef.Inhcount ColumnDef.IsFromType ColumnDef.IsLocal ColumnDef.IsNotNull
		ColumnDef.Storage CommonTableExpr.Ctecolcollations CommonTableExpr.Ctecolnames CommonTableExpr.Ctecoltypes
		CommonTableExpr.Ctecoltypmods CommonTableExpr.Cterecursive CommonTableExpr.Cterefcount Constraint.CookedExpr
		Constraint.OldConpfeqop Constraint.OldPktableOid Constraint.ResetDefaultTblspc GroupingFunc.Agglevelsup
		GroupingFunc.Refs IndexElem.Indexcolname IndexStmt.Deferrable IndexStmt.ExcludeOpNames IndexStmt.Idxcomment
		IndexStmt.IndexOid IndexStmt.Initdeferred IndexStmt.Isconstraint IndexStmt.OldCreateSubid
		IndexStmt.OldFirstRelfilelocatorSubid IndexStmt.OldNumber IndexStmt.Primary IndexStmt.ResetDefaultTblspc
		IndexStmt.Transformed JoinExpr.Rtindex MinMaxExpr.Inputcollid MinMaxExpr.Minmaxcollid MinMaxExpr.Minmaxtype
		NamedArgExpr.Argnumber NullTest.Argisrow RowExpr.Colnames RowExpr.RowTypeid SQLValueFunction.Type
		SetToDefault.Collation SetToDefault.TypeId SetToDefault.TypeMod SubLink.SubLinkId TypeName.TypeOid
		VacuumRelation.Oid`,
	"only a form that is refused as a whole has them": `
		AlterOwnerStmt.Relation AlterTableCmd.Num CTECycleClause.* CTESearchClause.* Constraint.AccessMethod
		Constraint.Exclusions Constraint.FkAttrs Constraint.FkDelAction Constraint.FkDelSetCols
		Constraint.FkMatchtype Constraint.FkUpdAction Constraint.Initdeferred Constraint.PkAttrs Constraint.Pktable
		Constraint.WhereClause CreateSchemaStmt.SchemaElts DefElem.Defaction IntoClause.*
		OnConflictClause.TargetList OnConflictClause.WhereClause RenameStmt.Behavior
		RenameStmt.Object RenameStmt.RelationType TransactionStmt.Gid`,
	"package sql reads these clauses of CREATE TABLE from the tokens": `
		CreateStmt.AccessMethod CreateStmt.Constraints CreateStmt.IfNotExists CreateStmt.InhRelations
		CreateStmt.OfTypename CreateStmt.Oncommit CreateStmt.Options CreateStmt.Partbound CreateStmt.Partspec
		CreateStmt.Tablespacename`,
	"they tell how something is spelled, or repeat another field": `
		Constraint.InitiallyValid FuncCall.Funcformat JsonIsPredicate.Format RangeFunction.IsRowsfrom
		RangeFunction.Lateral`,
	"the parser gets one statement at a time": `
		ParseResult.Version RawStmt.StmtLen RawStmt.StmtLocation`,
	"there is no inheritance, and nothing for CASCADE to drop": `
		Constraint.IsNoInherit GrantRoleStmt.Behavior RangeVar.Inh`,
	"these statements never hold up others, or wait for a lock": `
		DropStmt.Concurrent IndexStmt.Concurrent LockStmt.Nowait`,
	"they tune an index, and change no result": `
		DefElem.Defnamespace IndexElem.Opclassopts`,
	"the extensions and the schema public always exist, so nothing is created": `
		CreateExtensionStmt.Options CreateSchemaStmt.Authrole`,
}

// harmlessInQueries are the fields that only code outside of package query reads.
var harmlessInQueries = map[string]string{
	"the grammar of a query does not have them": `
		ColumnDef.Compression ColumnDef.Constraints ColumnDef.Fdwoptions ColumnDef.RawDefault ColumnDef.StorageName
		RangeVar.Relpersistence ResTarget.Indirection`,
}

// TestParseTreeRead fails where a part of a statement may be ignored: the code looks into a node of PostgreSQL's parse
// tree, but never at one of its fields. Queries share some nodes with other statements, so they are also checked alone.
func TestParseTreeRead(t *testing.T) {
	all, queries := newTreeUse(), newTreeUse()
	from := fromExports(t, "./pgfront/...", "./query/...")
	for dir, files := range treeReaders(t) {
		info := &types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}}
		config := types.Config{Importer: from, FakeImportC: true, Error: func(error) {}} // files for other systems clash
		_, _ = config.Check(dir, goFiles(t)[0].fset, files, info)
		for _, file := range files {
			all.addFile(file, info)
			if under(dir, "query") {
				queries.addFile(file, info)
			}
		}
	}
	unread := all.unread()
	report(t, unlistedFields(unread, harmlessFields, "harmlessFields"))
	reported := func(field string) bool { return slices.Contains(unread, field) }
	report(t, unlistedFields(slices.DeleteFunc(queries.unread(), reported), harmlessInQueries, "harmlessInQueries"))
}

// unlistedFields complains of the unread fields that a list lacks, and of the entries that it no longer needs.
func unlistedFields(unread []string, list map[string]string, listName string) (found []string) {
	rest := slices.Clone(unread)
	for _, patterns := range list {
		for pattern := range strings.FieldsSeq(patterns) {
			matches := func(field string) bool { ok, _ := path.Match(pattern, field); return ok }
			if !slices.ContainsFunc(unread, matches) {
				found = append(found, listName+" no longer needs "+pattern)
			}
			rest = slices.DeleteFunc(rest, matches)
		}
	}
	for _, field := range rest {
		found = append(found, "the parse tree's "+field+" is ignored: obey it, refuse it, or add it to "+listName)
	}
	return found
}

// treeReaders returns the files of the packages that import the parser. Package syntax is left out, because it only
// searches the tree: a field that nothing else reads has no effect.
func treeReaders(t *testing.T) map[string][]*ast.File {
	t.Helper()
	files, imports := map[string][]*ast.File{}, map[string]bool{}
	for _, f := range goFiles(t) {
		if !f.test() && speaksSQL(f.dir()) && f.dir() != "query/syntax" {
			files[f.dir()] = append(files[f.dir()], f.ast)
			imports[f.dir()] = imports[f.dir()] || slices.Contains(f.imports(), sqlParser)
		}
	}
	maps.DeleteFunc(files, func(dir string, _ []*ast.File) bool { return !imports[dir] })
	return files
}

// fromExports imports some packages and their dependencies from the build cache. fromSource would compile the parser's
// C code each time.
func fromExports(t *testing.T, patterns ...string) types.Importer {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, patterns...)...)
	list.Dir, list.Stderr = root, os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[name] = file
	}
	open := func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) }
	return importer.ForCompiler(goFiles(t)[0].fset, "gc", open)
}

// treeUse is what the code does with the parse tree.
type treeUse struct {
	nodes map[string]*types.Struct // those that it obtains or looks into
	read  map[string]bool          // by Node.Field
}

func newTreeUse() treeUse { return treeUse{nodes: map[string]*types.Struct{}, read: map[string]bool{}} }

// addFile notes the fields that a file reads, directly or through their getters.
func (u treeUse) addFile(file *ast.File, info *types.Info) {
	var assigned []ast.Expr
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			assigned = n.Lhs
		case *ast.SelectorExpr:
			if selected := info.Selections[n]; selected != nil && !slices.Contains(assigned, ast.Expr(n)) {
				u.addSelection(selected)
			}
		}
		return true
	})
}

func (u treeUse) addSelection(selected *types.Selection) {
	node := u.addNode(selected.Recv())
	if node == "" {
		return
	}
	field, result := selected.Obj().Name(), selected.Type()
	if getter, ok := result.(*types.Signature); ok && getter.Results().Len() == 1 {
		field, result = strings.TrimPrefix(field, "Get"), getter.Results().At(0).Type()
	}
	u.read[node+"."+field] = true
	u.addNode(result)
}

// addNode returns the name of a node's type, or "" if the type is not a pointer to a node.
func (u treeUse) addNode(t types.Type) string {
	pointer, ok := t.(*types.Pointer)
	if !ok {
		return ""
	}
	node, ok := pointer.Elem().(*types.Named)
	if !ok || node.Obj().Pkg() == nil || node.Obj().Pkg().Path() != sqlParser {
		return ""
	}
	u.nodes[node.Obj().Name()], _ = node.Underlying().(*types.Struct)
	return node.Obj().Name()
}

// unread lists the fields that the code never reads, except for the positions in the statement's text.
func (u treeUse) unread() (fields []string) {
	for node, definition := range u.nodes {
		for field := range definition.Fields() {
			if name := node + "." + field.Name(); field.Exported() && field.Name() != "Location" && !u.read[name] {
				fields = append(fields, name)
			}
		}
	}
	slices.Sort(fields)
	return fields
}
