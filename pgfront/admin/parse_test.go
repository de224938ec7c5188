package admin

import (
	"reflect"
	"strings"
	"testing"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// TestParse fails if a statement about nodes or clusters is read as another one, or a mistake in it is misplaced.
func TestParse(t *testing.T) {
	grammar := []sql.Syntax{
		sql.NewSyntax[AlterNodeStmt]("ALTER NODE"), sql.NewSyntax[DropNodeStmt]("DROP NODE"),
		sql.NewSyntax[CreateClusterStmt]("CREATE CLUSTER"), sql.NewSyntax[AlterClusterStmt]("ALTER CLUSTER"),
		sql.NewSyntax[DropClusterStmt]("DROP CLUSTER"),
	}
	address := func(at int32) []sql.Option {
		return []sql.Option{{Name: "address", Kind: sql.OptionString, Value: "h:7433", Location: at}}
	}
	for text, want := range map[string]sql.Statement{
		"ALTER NODE 'n-3' DRAIN":            &AlterNodeStmt{Node: "n-3", Drain: true},
		"ALTER NODE n3 CANCEL":              &AlterNodeStmt{Node: "n3"},
		`ALTER NODE n3 DISCARD COPY OF "S"`: &AlterNodeStmt{Node: "n3", Discard: "S"},
		"DROP NODE n3 FORCE":                &DropNodeStmt{Node: "n3", Force: true},
		"DROP CLUSTER IF EXISTS eu":         &DropClusterStmt{Cluster: "eu", IfExists: true},
		`ALTER CLUSTER eu RENAME TO "EU"`:   &AlterClusterStmt{Cluster: "eu", Action: sql.RenameStream{To: "EU"}},

		`create cluster if not exists "Süd 1" with (address = 'h:7433')`: &CreateClusterStmt{
			Cluster: "Süd 1", IfNotExists: true, Options: address(44)},
		"ALTER CLUSTER IF EXISTS eu SET (address = 'h:7433')": &AlterClusterStmt{
			Cluster: "eu", IfExists: true, Action: sql.SetOptions{Options: address(32)}},
		"ALTER CLUSTER set RENAME TO reset": &AlterClusterStmt{Cluster: "set", Action: sql.RenameStream{To: "reset"}},
		"ALTER CLUSTER eu RESET (address)": &AlterClusterStmt{
			Cluster: "eu", Action: sql.ResetOptions{Options: []sql.Option{{Name: "address", Location: 24}}}},
	} {
		got, err := sql.NewCache(sql.CacheLimits{}, grammar...).ParseOne(text)
		if err != nil || got.Tag() == "" || !strings.HasPrefix(strings.ToUpper(text), got.Tag()) {
			t.Fatalf("%s: %+v, %v", text, got, err)
		}
		reflect.ValueOf(got).Elem().FieldByName("Source").SetZero()
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", text, got, want)
		}
	}
	for text, position := range map[string]int{
		"ALTER NODE n3": 14, "DROP NODE n3 NOW": 14, "DROP CLUSTER eu CASCADE": 17, "CREATE CLUSTER eu": 18,
	} {
		_, err := sql.NewCache(sql.CacheLimits{}, grammar...).ParseOne(text)
		if e, ok := err.(*pgerror.Error); !ok || e.Code != "42601" || e.Position != position {
			t.Errorf("%s: %#v, want a syntax error at %d", text, err, position)
		}
	}
}

// Credentials in a URL are refused, and must reach neither the error nor the audit trail.
func TestArchiveCredentialsAreHidden(t *testing.T) {
	for _, options := range []string{
		"archive = 's3://key:secret@bucket'", "archive = 's3://bucket', archive_endpoint = $$http://store?token=secret$$",
	} {
		cache := sql.NewCache(sql.CacheLimits{}, sql.NewSyntax[AlterClusterStmt]("ALTER CLUSTER"))
		stmt, err := cache.ParseOne("ALTER CLUSTER SET (" + options + ") FORCE")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := readArchiveChange(stmt.(*AlterClusterStmt)); err == nil || strings.Contains(stmt.Text()+err.Error(), "secret") {
			t.Errorf("%s: %v", stmt.Text(), err)
		}
	}
}
