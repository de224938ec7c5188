package definition

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
)

// Statement is one step of a dump.
type Statement struct {
	Kind     string // "create", "index", "comment", "owner" or "grant"
	Stream   string // "" for the rights on the schema and the database, and for default privileges
	Consumer string // "" unless it is about a consumer of Stream
	Text     string // without a semicolon at its end
	Foreign  bool   // the role that asks lacks the right to run it
}

// Dump returns the statements that define the visible streams, their consumers and all rights, in an order in which
// they can run. The result depends on names only, so clusters with the same definitions have the same dump.
func Dump(snapshot *state.Snapshot, actor *rights.Actor, sees func(*state.Desc) bool) []Statement {
	d := dump{snapshot: snapshot, actor: actor, roles: roles{snapshot.Rights()}}
	d.hasRoles = slices.ContainsFunc(d.roles.Roles(), func(r *rights.Role) bool { return r.OID >= rights.FirstOID })
	for stream := range snapshot.Streams() {
		if !sees(&stream) {
			continue
		}
		stream.Schema, stream.Mark = stream.ListedSchema(), state.Mark{}
		d.addLog(Statement{Stream: stream.Name}, stream)
		d.addIndexes(stream)
		d.addComments(stream)
		byName := func(a, b state.Desc) int { return cmp.Compare(a.Name, b.Name) }
		for _, consumer := range slices.SortedFunc(snapshot.ConsumersOf(stream.ID), byName) {
			if consumer.Consumer.Plugin == "" { // a replication slot is created by its subscriber
				d.addLog(Statement{Stream: stream.Name, Consumer: consumer.Name}, consumer)
			}
		}
	}
	d.addContainer("SCHEMA public", rights.Schemas, rights.Initial().Schema, d.roles.Schema)
	d.addContainer("DATABASE walle", rights.Databases, rights.Initial().Database, d.roles.Database)
	// These come last, because otherwise the streams above would get the default grants.
	for _, g := range d.roles.defaultGrants() {
		d.add(Statement{Foreign: !actor.Is(g.grantor)}, "grant", g.text)
	}
	return d.statements
}

// dump is one call of Dump.
type dump struct {
	snapshot   *state.Snapshot
	roles      roles
	actor      *rights.Actor
	hasRoles   bool // the cluster has roles besides the predefined ones; otherwise ownership by walle is not printed
	statements []Statement
}

func (d *dump) add(about Statement, kind string, texts ...string) {
	for _, text := range texts {
		about.Kind, about.Text = kind, text
		d.statements = append(d.statements, about)
	}
}

// addLog adds the statements that define a stream or a consumer.
func (d *dump) addLog(about Statement, log state.Desc) {
	name, owner := quote.Name(log.Name), log.Access.Owner
	if log.Consumer != nil {
		stream, _ := d.snapshot.StreamByID(log.Consumer.Stream)
		about.Foreign = !d.actor.MayStream(&stream.Access, rights.Select)
	}
	d.add(about, "create", createText(d.snapshot, log))
	about.Foreign = about.Foreign || !d.actor.Owns(&log.Access)
	if d.hasRoles || owner != rights.Bootstrap {
		d.add(about, "owner", either(log.Consumer == nil, "ALTER STREAM ", "ALTER CONSUMER ")+name+" OWNER TO "+d.roles.name(owner))
	}
	if log.Consumer == nil {
		d.addGrants(about, "TABLE "+name, owner, rights.DefaultACL(rights.Streams, owner), log.Access.List(rights.Streams))
		return
	}
	for _, grantee := range d.roles.Grantees(&log.Access) {
		d.add(about, "grant", "GRANT USAGE ON CONSUMER "+name+" TO "+quote.Name(grantee))
	}
}

// addContainer adds the rights on the schema or the database, where they differ from those of a new cluster.
func (d *dump) addContainer(object string, kind rights.Kind, initial, present rights.Access) {
	about := Statement{Foreign: !d.actor.Owns(&present)}
	if present.Owner != initial.Owner {
		d.add(about, "owner", "ALTER "+object+" OWNER TO "+d.roles.name(present.Owner))
		initial = initial.WithOwner(present.Owner)
	}
	d.addGrants(about, object, present.Owner, initial.List(kind), present.List(kind))
}

// addGrants adds the rights on an object. A grant by a role other than the owner may depend on an earlier such grant.
// So once one of those grants is marked Foreign, all later ones are marked Foreign too.
func (d *dump) addGrants(about Statement, object string, owner rights.OID, initial, present rights.ACL) {
	delegated := about
	for _, g := range d.roles.grants(object, owner, initial, present) {
		if g.grantor == owner {
			d.add(about, "grant", g.text)
			continue
		}
		delegated.Foreign = delegated.Foreign || !d.actor.Is(g.grantor)
		d.add(delegated, "grant", g.text)
	}
}
