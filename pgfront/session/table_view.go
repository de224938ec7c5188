package session

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// WALLE's own clients know a table only as a shared stream. This file gives them that view: the hidden columns are exposed,
// and the version of a unique key is called "version". If the table declares a column of that name, they see no key and no
// versions instead.
//
// So ALTER TABLE can change what "version" means, while a client remembers the old meaning:
//
//  1. A publisher learns that the key is unique, and adds version = 1 to each row.
//  2. A migration adds the column version.
//  3. The next row would store that 1 in the new column. A worker would take a job's first column for its version.
//
// Such a client gets 40001, after which each of WALLE's client packages reads the table's definition again.

// tablesAsStreams reports whether the session sees tables as shared streams.
func (s *Session) tablesAsStreams() bool {
	return s.goPackage || s.settings.Get(settings.TablesAsStreams) == "on"
}

// DescribeStream is StreamDesc as the client sees it.
func (s *Session) DescribeStream(desc state.Desc) *relation.Desc {
	d := StreamDesc(desc)
	if !d.IsTable() || !s.tablesAsStreams() {
		return d
	}
	d.Exposed = d.Hidden
	if d.Key != nil && !desc.Schema.DeclaresVersion() {
		version := &d.Columns[d.Key.Version]
		version.Name, version.Internal = state.VersionColumn, false
	}
	return d
}

// VersionMayChange reports whether ALTER TABLE can change what "version" means to a session.
func VersionMayChange(s *Session, schema *state.Schema) bool {
	return schema.IsTable() && schema.IsUnique() && s.tablesAsStreams()
}

// ShowsKey implements system.Session.
func (s systemSession) ShowsKey(d *state.Desc) bool {
	if !VersionMayChange(s.Session, d.Schema) {
		return true
	}
	shows := !d.Schema.DeclaresVersion()
	s.Session.toldVersions.note(StreamOID(d.ID), shows)
	return shows
}

// ToldVersions remembers for each table whether its rows had versions when the session first asked. A reader asks about
// that in each of its sessions, through walle.streams or walle.read().
type ToldVersions map[query.OID]bool

func (t *ToldVersions) note(table query.OID, versioned bool) {
	if *t == nil {
		*t = make(ToldVersions)
	}
	if _, told := (*t)[table]; !told {
		(*t)[table] = versioned
	}
}

// Outdated reports whether rel has gained or lost its versions since the session was told about them. It reports each
// change once.
func (t *ToldVersions) Outdated(rel *relation.Desc) bool {
	versioned, told := (*t)[rel.OID]
	if !told || rel.Exposed == 0 || versioned == showsVersion(rel) {
		return false
	}
	delete(*t, rel.OID)
	return true
}

// checkPage is called for each walle.read(), whose page_info describes the rows.
func (t *ToldVersions) checkPage(rel *relation.Desc) error {
	if t.Outdated(rel) {
		return ErrVersionChanged(rel.Name)
	}
	if rel.Exposed > reading.DataColumn {
		t.note(rel.OID, showsVersion(rel))
	}
	return nil
}

// showsVersion reports whether the client sees the table's version column. The table must have a key.
func showsVersion(rel *relation.Desc) bool { return !rel.Columns[reading.DataColumn].Internal }

func ErrVersionChanged(table string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "\"version\" has another meaning in table \"%s\" than the client expects", table).
		WithDetail("It is the version of the key, unless the table declares a column of that name.").
		WithHint("Read the table's columns and its row of walle.streams again.")
}
