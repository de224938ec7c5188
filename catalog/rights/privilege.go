package rights

import "strings"

// Privileges is a set of privileges on an object.
type Privileges uint16

// The privileges are in the order in which PostgreSQL lists them in an ACL.
const (
	Insert   Privileges = 1 << iota // claim a stream, and append to it
	Select                          // read and follow a stream
	Update                          // stored, but has no effect
	Delete                          // stored, but has no effect
	Truncate                        // trim a stream
	References
	Trigger
	Execute
	Usage  // look up names in a schema
	Create // create streams in a schema
	Temporary
	Connect
	Set
	AlterSystem
)

var privilegeNames = [...]string{
	"INSERT", "SELECT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER", "EXECUTE", "USAGE", "CREATE",
	"TEMPORARY", "CONNECT", "SET", "ALTER SYSTEM",
}

// privilegeLetters has the letter of each privilege in the text of an ACL.
const privilegeLetters = "arwdDxtXUCTcsA"

// PrivilegeNamed finds a privilege by its name, in any case.
func PrivilegeNamed(name string) (p Privileges, ok bool) {
	name = strings.ToUpper(name)
	if name == "TEMP" {
		name = "TEMPORARY"
	}
	for i, known := range privilegeNames {
		if name == known {
			return 1 << i, true
		}
	}
	return 0, false
}

// Each yields the privileges of a set, one by one.
func (p Privileges) Each(yield func(Privileges) bool) {
	for i := range privilegeNames {
		if one := p & (1 << i); one != 0 && !yield(one) {
			return
		}
	}
}

// String lists the names: "INSERT, SELECT".
func (p Privileges) String() string {
	var names []string
	for i, name := range privilegeNames {
		if p&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// Kind is a kind of object. Its value is the letter that PostgreSQL uses in pg_default_acl.
type Kind byte

const (
	Streams   Kind = 'r'
	Sequences Kind = 'S'
	Functions Kind = 'f'
	Types     Kind = 'T'
	Schemas   Kind = 'n'
	Databases Kind = 'd'
)

// All returns all privileges that apply to a kind of object. The owner of a new object has all of them.
func (k Kind) All() Privileges {
	switch k {
	case Streams:
		return Insert | Select | Update | Delete | Truncate | References | Trigger
	case Sequences:
		return Select | Update | Usage
	case Functions:
		return Execute
	case Types:
		return Usage
	case Schemas:
		return Usage | Create
	case Databases:
		return Create | Temporary | Connect
	}
	return 0
}

// Public returns the privileges that every role has on a new object of this kind.
func (k Kind) Public() Privileges {
	switch k {
	case Functions:
		return Execute
	case Types:
		return Usage
	case Databases:
		return Temporary | Connect
	}
	return 0
}
