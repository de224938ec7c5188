package rights

import (
	"slices"
	"strconv"
	"strings"
)

// Access says who owns an object, and who may do what with it.
type Access struct {
	Owner OID
	// ACL lists what was granted. nil stands for the default list for the kind of object: see DefaultACL. If
	// everything was revoked, ACL is empty but not nil.
	ACL ACL
}

// ACL is an access control list, in the order of the grants. It is never changed in place.
type ACL []Item

// Item is the set of privileges that one role has granted to another role, or to all roles.
type Item struct {
	Grantee    OID // Public: every role
	Grantor    OID
	Privileges Privileges
	Grantable  Privileges // WITH GRANT OPTION
}

// DefaultACL returns the list that a nil ACL stands for.
func DefaultACL(kind Kind, owner OID) ACL {
	acl := ACL{}
	if p := kind.Public(); p != 0 {
		acl = append(acl, Item{Grantee: Public, Grantor: owner, Privileges: p})
	}
	if p := kind.All(); p != 0 {
		acl = append(acl, Item{Grantee: owner, Grantor: owner, Privileges: p})
	}
	return acl
}

// List returns the ACL of an object of the given kind. If a.ACL is nil, it returns the default list.
func (a *Access) List(kind Kind) ACL {
	if a.ACL == nil {
		return DefaultACL(kind, a.Owner)
	}
	return a.ACL
}

// RefersTo reports whether the object belongs to a role, or has a grant to or from it.
func (a *Access) RefersTo(role OID) bool {
	return a.Owner == role || slices.ContainsFunc(a.ACL, func(i Item) bool { return i.Grantee == role || i.Grantor == role })
}

// Knows reports whether all roles that the given Access refers to exist.
func (s *State) Knows(a Access) bool {
	missing := func(role OID) bool {
		_, ok := s.ByOID(role)
		return !ok && role != Public
	}
	return !missing(a.Owner) &&
		!slices.ContainsFunc(a.ACL, func(i Item) bool { return missing(i.Grantee) || missing(i.Grantor) })
}

// equal reports whether two lists grant the same, in any order.
func (a ACL) equal(b ACL) bool {
	return slices.Equal(a.sorted(), b.sorted())
}

func (a ACL) sorted() ACL {
	return slices.SortedFunc(slices.Values(a), func(x, y Item) int {
		if x.Grantee != y.Grantee {
			return int(x.Grantee) - int(y.Grantee)
		}
		return int(x.Grantor) - int(y.Grantor)
	})
}

// WithOwner returns the access after a change of owner. The new owner replaces the old one as grantor and as grantee.
func (a Access) WithOwner(owner OID) Access {
	if a.ACL == nil {
		return Access{Owner: owner}
	}
	acl := ACL{}
	for _, item := range a.ACL {
		if item.Grantee == a.Owner {
			item.Grantee = owner
		}
		if item.Grantor == a.Owner {
			item.Grantor = owner
		}
		acl = acl.with(item)
	}
	return Access{Owner: owner, ACL: acl}
}

// with returns the list with an item added.
func (a ACL) with(item Item) ACL {
	i := a.find(item)
	if i < 0 {
		return append(slices.Clip(a), item)
	}
	a = slices.Clone(a)
	a[i].Privileges |= item.Privileges
	a[i].Grantable |= item.Grantable
	return a
}

// without returns the list minus the privileges and grant options of item. An item that has no privileges left is
// removed.
func (a ACL) without(item Item) ACL {
	i := a.find(item)
	if i < 0 {
		return a
	}
	a = slices.Clone(a)
	a[i].Privileges &^= item.Privileges
	a[i].Grantable &^= item.Grantable
	if a[i].Privileges|a[i].Grantable == 0 {
		a = slices.Delete(a, i, i+1)
	}
	return a
}

// find returns the index of the item with the same grantee and grantor.
func (a ACL) find(item Item) int {
	return slices.IndexFunc(a, func(o Item) bool { return o.Grantee == item.Grantee && o.Grantor == item.Grantor })
}

// ItemText writes an item as PostgreSQL does: "ben=ar*/anna" lets ben append and read, and grant the latter.
func (s *State) ItemText(i Item) string {
	var b strings.Builder
	if i.Grantee != Public {
		b.WriteString(s.nameInACL(i.Grantee))
	}
	b.WriteByte('=')
	for n, letter := range []byte(privilegeLetters) {
		if i.Privileges&(1<<n) != 0 {
			b.WriteByte(letter)
		}
		if i.Grantable&(1<<n) != 0 {
			b.WriteByte('*')
		}
	}
	b.WriteByte('/')
	b.WriteString(s.nameInACL(i.Grantor))
	return b.String()
}

// nameInACL returns the name of a role, in quotes if it contains anything other than letters, digits and underscores.
func (s *State) nameInACL(role OID) string {
	r, ok := s.ByOID(role)
	if !ok {
		return strconv.FormatUint(uint64(role), 10)
	}
	plain := func(c byte) bool {
		return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_'
	}
	for i := range len(r.Name) {
		if !plain(r.Name[i]) {
			return `"` + strings.ReplaceAll(r.Name, `"`, `""`) + `"`
		}
	}
	return r.Name
}

// ParseItem parses an item in the format of ItemText. ok is false if the text is malformed, or names a role that does
// not exist.
func (s *State) ParseItem(text string) (item Item, ok bool) {
	grantee, text, ok := cutName(text)
	if !ok || !strings.HasPrefix(text, "=") {
		return item, false
	}
	letters, text, _ := strings.Cut(text[1:], "/")
	grantor, rest, ok := cutName(text)
	if !ok || rest != "" {
		return item, false
	}
	last := Privileges(0)
	for i := range len(letters) {
		if letters[i] == '*' {
			item.Grantable |= last
			continue
		}
		n := strings.IndexByte(privilegeLetters, letters[i])
		if n < 0 {
			return item, false
		}
		last = 1 << n
		item.Privileges |= last
	}
	if item.Grantee, ok = s.inACL(grantee); ok {
		item.Grantor, ok = s.inACL(grantor)
	}
	return item, ok
}

// cutName cuts a name, which may be in quotes, off the front of a text.
func cutName(text string) (name, rest string, ok bool) {
	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexAny(text, "=/")
		if end < 0 {
			end = len(text)
		}
		return text[:end], text[end:], true
	}
	var b strings.Builder
	for i := 1; i < len(text); i++ {
		switch {
		case text[i] != '"':
			b.WriteByte(text[i])
		case i+1 < len(text) && text[i+1] == '"':
			b.WriteByte('"')
			i++
		default:
			return b.String(), text[i+1:], true
		}
	}
	return "", "", false
}

// inACL returns the role that a name in an item refers to. The empty name is Public, and a number is the OID of a
// dropped role.
func (s *State) inACL(name string) (OID, bool) {
	if name == "" {
		return Public, true
	}
	if r, ok := s.ByName(name); ok {
		return r.OID, true
	}
	n, err := strconv.ParseUint(name, 10, 32)
	return OID(n), err == nil
}
