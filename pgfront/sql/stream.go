package sql

import "github.com/walle-log/walle/pgfront/pgerror"

// isOwn tells whether the piece is in our own grammar rather than in PostgreSQL's.
func (p piece) isOwn() bool { return p.isStream() || p.isNode() || p.isCluster() }

// isNode tells whether the piece is ALTER NODE or DROP NODE.
func (p piece) isNode() bool {
	return len(p.tokens) > 1 && p.isWord(p.tokens[1], "node") && (p.isWord(p.tokens[0], "alter") || p.isWord(p.tokens[0], "drop"))
}

// isCluster tells whether the piece is CREATE, ALTER or DROP CLUSTER.
func (p piece) isCluster() bool {
	return len(p.tokens) > 1 && p.isWord(p.tokens[1], "cluster") &&
		(p.isWord(p.tokens[0], "create") || p.isWord(p.tokens[0], "alter") || p.isWord(p.tokens[0], "drop"))
}

// isStream tells whether the piece is a verb and the word STREAM. RELEASE STREAM and nothing more
// releases a savepoint of that name.
func (p piece) isStream() bool {
	if len(p.tokens) < 2 || !p.isWord(p.tokens[1], "stream") {
		return false
	}
	switch lower(p.text(p.tokens[0])) {
	case "create", "drop", "alter", "claim", "renew", "trim", "tail":
		return true
	case "release":
		return len(p.tokens) > 2
	}
	return false
}

// hasOwnVerb tells of the verbs that SQL does not have, of which PostgreSQL's
// parser would only say that it knows none such.
func (p piece) hasOwnVerb() bool {
	switch lower(p.text(p.tokens[0])) {
	case "claim", "renew", "trim", "tail":
		return true
	}
	return false
}

// parseStream reads a statement of our own grammar.
func (p piece) parseStream() (Statement, *pgerror.Error) {
	src, err := p.source()
	if err != nil {
		return nil, err
	}
	v := &verbParser{piece: p, next: 1}
	verb := lower(p.text(p.tokens[0]))
	var statement Statement
	switch {
	case v.maybe("node"):
		statement = v.nodeStatement(verb, src)
	case v.maybe("cluster"):
		statement = v.clusterStatement(verb, src)
	default:
		v.word("stream")
		statement = v.statement(verb, src)
	}
	v.end()
	if v.err != nil {
		return nil, v.err
	}
	return statement, nil
}

func (v *verbParser) statement(verb string, src Source) Statement {
	switch verb {
	case "create":
		return v.create(src)
	case "drop":
		ifExists := v.maybe("if", "exists")
		return &DropStream{Source: src, IfExists: ifExists, Stream: v.name()}
	case "alter":
		return v.alter(src)
	case "claim":
		return v.claim(src)
	case "renew":
		return &RenewStream{Source: src, Stream: v.name()}
	case "release":
		return &ReleaseStream{Source: src, Stream: v.name()}
	case "trim":
		return v.trim(src)
	}
	return v.tail(src)
}

func (v *verbParser) nodeStatement(verb string, src Source) Statement {
	node := v.node()
	if verb == "drop" {
		return &DropNode{Source: src, Node: node, Force: v.maybe("force")}
	}
	s := &AlterNode{Source: src, Node: node, Drain: v.maybe("drain")}
	switch {
	case s.Drain:
	case v.maybe("discard", "copy", "of"):
		s.Discard = v.identifier()
	default:
		v.word("cancel")
	}
	return s
}

func (v *verbParser) clusterStatement(verb string, src Source) Statement {
	switch verb {
	case "create":
		s := &CreateCluster{Source: src, IfNotExists: v.maybe("if", "not", "exists"), Cluster: v.identifier()}
		v.word("with")
		s.Options = v.options()
		return s
	case "drop":
		return &DropCluster{Source: src, IfExists: v.maybe("if", "exists"), Cluster: v.identifier()}
	}
	s := &AlterCluster{Source: src, IfExists: v.maybe("if", "exists"), Cluster: v.identifier()}
	if v.maybe("rename", "to") {
		s.Action = RenameStream{To: v.identifier()}
		return s
	}
	if v.maybe("reset") {
		s.Action = ResetOptions{Options: v.optionNames()}
		return s
	}
	v.word("set")
	s.Action = SetOptions{Options: v.options()}
	return s
}

func (v *verbParser) create(src Source) *CreateStream {
	s := &CreateStream{Source: src}
	s.IfNotExists = v.maybe("if", "not", "exists")
	s.Stream = v.name()
	if v.maybe("with") {
		s.Options = v.options()
	}
	return s
}

func (v *verbParser) alter(src Source) *AlterStream {
	s := &AlterStream{Source: src}
	s.IfExists = v.maybe("if", "exists")
	s.Stream = v.name()
	switch {
	case v.maybe("cancel"):
		s.Action = CancelMove{}
	case v.maybe("recover", "from"):
		s.Action = RecoverStream{Nodes: v.nodes()}
	case v.maybe("set"):
		s.Action = SetOptions{Options: v.options()}
	case v.maybe("reset"):
		s.Action = ResetOptions{Options: v.optionNames()}
	case v.maybe("rename", "to"):
		s.Action = RenameStream{To: v.identifier()}
	case v.maybe("owner", "to"):
		s.Action = SetOwner{To: v.role()}
	default:
		v.fail(v.errUnexpected())
	}
	return s
}

// role is the name of a role, or a word that stands for one.
func (v *verbParser) role() Role {
	switch {
	case v.maybe("current_user"), v.maybe("current_role"):
		return Role{As: RoleCurrent}
	case v.maybe("session_user"):
		return Role{As: RoleSession}
	}
	return Role{Name: v.identifier()}
}

func (v *verbParser) claim(src Source) *ClaimStream {
	s := &ClaimStream{Source: src, Stream: v.name()}
	switch {
	case v.maybe("nowait"):
		s.Mode = ClaimNoWait
	case v.maybe("force"):
		s.Mode = ClaimForce
	default:
		v.maybe("wait")
	}
	if v.maybe("resume") {
		s.Resume = v.string()
	}
	if v.maybe("with") {
		s.Options = v.options()
	}
	return s
}

func (v *verbParser) trim(src Source) *TrimStream {
	s := &TrimStream{Source: src, Stream: v.name()}
	if s.Before = v.maybe("before"); !s.Before {
		v.word("to")
	}
	s.To = v.value()
	return s
}

func (v *verbParser) tail(src Source) *TailStream {
	s := &TailStream{Source: src, Stream: v.name()}
	if v.maybe("from") {
		from := v.value()
		s.From = &from
	}
	if v.maybe("where") {
		s.Where = v.expression()
	}
	return s
}
