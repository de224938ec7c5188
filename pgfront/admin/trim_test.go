package admin

import (
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront/cluster"
)

// clusterSession is a Session that has only its cluster.
type clusterSession struct {
	Session
	view *cluster.View
}

func (s clusterSession) Cluster() *cluster.View { return s.view }
func (s clusterSession) Service() string        { return "" }

// A TRIM without FORCE must not take the entries of a failed trim for gone, or their holder for lost.
func TestCheckTrimAfterFailedTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 4)
		d := f.PlaceWithFailedTrim()
		req := consumer.CreateRequest{Stream: d, From: 2, Hold: true}
		req.Name, req.Members = "c", []string{"n1", "n2", "n4"}
		f.Kill(2)
		f.Lose(nil)
		if _, _, err := (consumer.Service{Catalog: f.Catalogs[1], Engine: f.Nodes[1].Engine}).Create(f.Ctx, req); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Catalogs[0].Refresh(f.Ctx); err != nil {
			t.Fatal(err)
		}
		s := clusterSession{view: &cluster.View{Catalog: f.Catalogs[0], Engine: f.Nodes[0].Engine}}
		if CheckTrim(f.Ctx, s, d, 4, false) == nil {
			t.Error("the held entries 2 and 3 may be trimmed")
		}
	})
}
