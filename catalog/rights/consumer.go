package rights

import "slices"

// USAGE on a consumer lets a role read and acknowledge its entries. It is stored as Select on the consumer's log.

// GrantConsumer implements GRANT and REVOKE USAGE ON CONSUMER. The caller must have checked that the acting role may
// alter the consumer.
func (e *Edit) GrantConsumer(consumer Stream, roles []string, revoke bool) error {
	m, err := e.meaning(Grant{Revoke: revoke, Kind: Streams, To: roles}, "consumer")
	if err != nil {
		return err
	}
	e.access[consumer.ID], err = e.now.granted(consumer.Access, consumer.Owner, Select, m)
	return err
}

// MayConsume reports whether the role owns a consumer, or has USAGE on it. Membership in pg_read_all_data is not
// enough.
func (a *Actor) MayConsume(on *Access) bool {
	return a.Owns(on) || a.privileges(Streams, on)&Select != 0
}

// Grantees returns the sorted names of the roles that have been granted USAGE on a consumer.
func (s *State) Grantees(on *Access) []string {
	names := []string{}
	for _, item := range on.ACL {
		if item.Grantee == Public {
			names = append(names, "public")
		} else if role, ok := s.ByOID(item.Grantee); ok && role.OID != on.Owner {
			names = append(names, role.Name)
		}
	}
	slices.Sort(names)
	return names
}
