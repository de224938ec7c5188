package backup

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/internal/quote"
)

// restoreRoles comes before the streams, which get their owners and grants together with their names.
func (r *restore) restoreRoles(ctx context.Context, p *plan) error {
	var super bool
	err := r.cluster.QueryRow(ctx, "SELECT rolsuper FROM pg_roles WHERE rolname = current_user").Scan(&super)
	if err != nil || r.noRoles {
		return err
	}
	if !super {
		r.noRoles = true
		r.bar.Line("WARNING: only a superuser can restore roles, owners and grants. You will own the streams")
		return nil
	}
	if p.rights == nil {
		return nil
	}
	if err := r.sendRoles(ctx, p); err != nil {
		return fmt.Errorf("cannot restore the roles: %w\nWith --no-roles the streams are restored without them",
			client.Explain(err))
	}
	return r.warnOfMemberships(ctx, p.rights)
}

func (r *restore) sendRoles(ctx context.Context, p *plan) error {
	dump, err := json.Marshal(p.rights)
	if err != nil {
		return err
	}
	present, err := r.cluster.dump(ctx)
	if err != nil {
		return err
	}
	options := "FORMAT binary"
	if sameCluster(present.Nodes, p.nodes) {
		options += ", roles 'missing'"
	}
	return r.copyFrom(ctx, "COPY walle.restore_roles FROM STDIN ("+options+")",
		func(w *rowWriter) error { return w.single(dump) })
}

// warnOfMemberships names the memberships that the cluster has not restored. It grants none between two roles that
// exist, since one may have been revoked on purpose.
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
