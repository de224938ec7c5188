package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/internal/quote"
)

// roles is what the session knows of the cluster's roles.
type roles struct {
	self  string
	super bool
	exist map[string]bool
}

func (c *cluster) roles(ctx context.Context) (roles, error) {
	all := roles{exist: make(map[string]bool)}
	var name string
	var isSelf, super bool
	var oid uint32
	rows, _ := c.Query(ctx, "SELECT oid, rolname, rolname = current_user, rolsuper FROM pg_roles")
	_, err := pgx.ForEachRow(rows, []any{&oid, &name, &isSelf, &super}, func() error {
		// An unauthenticated client sees this role under whatever user name the client gave.
		if rights.OID(oid) == rights.Bootstrap {
			name = rights.BootstrapName
		}
		all.exist[name] = true
		if isSelf {
			all.self, all.super = name, super
		}
		return nil
	})
	return all, err
}

// check returns an error unless the session can give an object its owner and its grants. As with pg_restore, an owner
// may restore the grants that it made itself.
func (all roles) check(access rights.AccessDump) error {
	const without = "or leave out owners and grants with --no-roles"
	actors, grantees := []string{access.Owner}, []string(nil)
	for _, item := range access.ACL {
		actors, grantees = append(actors, item.Grantor), append(grantees, item.Grantee)
	}
	for _, role := range slices.Concat(actors, grantees) {
		if role != "" && !all.exist[role] {
			return fmt.Errorf("role %q has rights on it, and does not exist. Run CREATE ROLE %s first, %s", role, quote.Name(role), without)
		}
	}
	for _, role := range actors {
		if role != all.self && !all.super {
			return fmt.Errorf("role %q owns it, or has granted rights on it. Restore it as a superuser, %s", role, without)
		}
	}
	return nil
}

// checkRoles returns an error if a job's stream or one of its consumers would lack its owner or a grant.
func (r *restore) checkRoles(j *job) error {
	if r.noRoles || j.Access == nil {
		return nil
	}
	err := r.roles.check(*j.Access)
	for _, o := range j.Consumers {
		err = cmp.Or(err, r.checkConsumerRoles(o))
	}
	return err
}

func (r *restore) checkConsumerRoles(o consumer) error {
	access := rights.AccessDump{Owner: o.Owner}
	for _, role := range o.Grantees {
		if role != "public" { // no role can have that name
			access.ACL = append(access.ACL, rights.ItemDump{Grantee: role, Grantor: o.Owner})
		}
	}
	if err := r.roles.check(access); err != nil && !r.noRoles {
		return fmt.Errorf("consumer %q: %w", o.Name, err)
	}
	return nil
}

// restoreCluster restores the roles and the cluster's options, and sets r.roles. It runs before the streams are
// restored, because a stream gets its owner and grants together with its name.
//
// By default, a cluster that is already in use gets neither roles nor options. Its operators may have dropped a role
// on purpose, so that the role cannot log in.
func (r *restore) restoreCluster(ctx context.Context, p *plan) (err error) {
	if r.roles, err = r.cluster.roles(ctx); err != nil {
		return err
	}
	if !r.roles.super && r.withRoles {
		return errors.New("--roles needs a superuser")
	}
	if !r.roles.super || p.rights == nil {
		r.nameMissingRoles(p)
		return nil
	}
	present, err := r.cluster.dump(ctx)
	if err != nil {
		return err
	}
	isSource := sameCluster(present.Nodes, p.nodes)
	isNew := !isSource && len(present.Streams) == 0
	if isNew {
		if err := r.restoreClusterOptions(ctx, p.options); err != nil {
			return err
		}
	}
	if r.noRoles || (!isNew && !r.withRoles) {
		r.nameMissingRoles(p)
		return nil
	}
	if err := r.sendRoles(ctx, p.rights, isSource); err != nil {
		return fmt.Errorf("cannot restore the roles: %w\nWith --no-roles the streams are restored without them",
			client.Explain(err))
	}
	if r.roles, err = r.cluster.roles(ctx); err != nil {
		return err
	}
	return r.warnOfMemberships(ctx, p.rights)
}

func (r *restore) nameMissingRoles(p *plan) {
	if p.rights == nil || r.noRoles {
		return
	}
	for _, role := range p.rights.Roles {
		if !r.roles.exist[role.Name] {
			r.bar.Line(fmt.Sprintf("role %q is left out. A superuser restores it with --roles", role.Name))
		}
	}
}

func (r *restore) sendRoles(ctx context.Context, saved *rights.Dump, onlyMissing bool) error {
	dump, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	options := "FORMAT binary"
	if onlyMissing {
		options += ", roles 'missing'"
	}
	return r.copyFrom(ctx, "COPY walle.restore_roles FROM STDIN ("+options+")",
		func(w *rowWriter) error { return w.single(dump) })
}

// warnOfMemberships lists the memberships that the cluster has not restored. The cluster restores no membership
// between two existing roles, since it may have been revoked on purpose.
func (r *restore) warnOfMemberships(ctx context.Context, saved *rights.Dump) error {
	now, err := r.cluster.dump(ctx)
	if err != nil || now.Rights == nil {
		return err
	}
	type membership struct {
		member, group string
		admin         bool
	}
	present := make(map[membership]bool)
	for _, role := range now.Rights.Roles {
		for _, m := range role.MemberOf {
			present[membership{role.Name, m.Role, false}], present[membership{role.Name, m.Role, m.Admin}] = true, true
		}
	}
	for _, role := range saved.Roles {
		for _, m := range role.MemberOf {
			if present[membership{role.Name, m.Role, m.Admin}] {
				continue
			}
			grant := fmt.Sprintf("GRANT %s TO %s", quote.Name(m.Role), quote.Name(role.Name))
			if m.Admin {
				grant += " WITH ADMIN OPTION"
			}
			r.bar.Line("WARNING: a membership is left out, because its roles exist without it. To restore it, run " + grant)
		}
	}
	return nil
}
