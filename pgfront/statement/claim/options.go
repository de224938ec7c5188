package claim

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Plan plans CLAIM, whose options may be parameters.
func Plan(s *session.Session, stmt *sql.ClaimStream, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	return planClaimOptions(s, stmt, types, r, claimStream)
}

// planClaimOptions returns a plan that replaces the parameters of stmt with their values, and passes the result to the
// function execute.
func planClaimOptions(
	s *session.Session, stmt *sql.ClaimStream, types []query.OID, r *session.Resolver,
	execute func(context.Context, *session.Session, *sql.ClaimStream) (*session.Result, error),
) (statement.Plan, error) {
	var nodes []*pg_query.Node
	var targets []query.Target
	for _, opt := range stmt.Options {
		if opt.Kind == sql.OptionParameter {
			nodes = append(nodes, opt.Expression)
			targets = append(targets, query.Target{Name: opt.Name, Type: claimOptionType(opt), Typmod: -1})
		}
	}
	if nodes == nil {
		run := func(ctx context.Context) (*session.Result, error) { return execute(ctx, s, stmt) }
		return statement.NewFunc(fieldsOfClaim(stmt), run), nil
	}
	planner := query.NewPlanner(s.Env(r, types))
	parameters, err := planner.Exprs(nodes, targets)
	if err != nil {
		return nil, err
	}
	plan := &statement.Func{Fields: fieldsOfClaim(stmt)}
	plan.Types, err = planner.Params()
	plan.Do = func(ctx context.Context, args []query.Value) (*session.Result, error) {
		values, err := parameters.Eval(ctx, args, nil)
		if err != nil {
			return nil, err
		}
		return execute(ctx, s, bindClaim(*stmt, values))
	}
	return plan, err
}

func claimOptionType(opt sql.Option) query.OID {
	if opt.Name == "attempt" {
		return datum.Int8OID
	}
	return datum.TextOID
}

// bindClaim returns stmt with values in the place of its parameters. An option whose value is null is left out.
func bindClaim(stmt sql.ClaimStream, values []query.Value) *sql.ClaimStream {
	var bound []sql.Option
	for _, opt := range stmt.Options {
		if opt.Kind == sql.OptionParameter {
			value := values[0]
			switch values = values[1:]; {
			case value.IsNull():
				continue
			case claimOptionType(opt) == datum.Int8OID:
				opt.Kind, opt.Value = sql.OptionNumber, strconv.FormatInt(value.Int(), 10)
			default:
				opt.Kind, opt.Value = sql.OptionString, string(value.Bytes())
			}
		}
		bound = append(bound, opt)
	}
	stmt.Options = bound
	return &stmt
}

// maxWriter is the longest name of a writer, in bytes. Every replica keeps it in memory until the next claim.
const maxWriter = 4 << 10

// readClaimOptions parses the options of a CLAIM whose parameters are already bound. The parameter role is the role
// that runs the statement.
func readClaimOptions(stmt *sql.ClaimStream, desc state.Desc, role rights.OID) (o claiming.Options, err error) {
	o.Lease = desc.ClaimLease()
	hasToken := false
	for _, opt := range stmt.Options {
		name := opt.Name
		if name == "reader" && desc.Consumer != nil {
			name = "writer"
		}
		switch name {
		case "lease":
			if o.Lease, err = admin.LeaseOption(stmt, opt); err == nil {
				err = admin.CheckLease(o.Lease, desc.MaxLease)
			}
		case "writer":
			if o.Writer = opt.Value; len(o.Writer) > maxWriter {
				err = pgerror.Newf(pgerrcode.ProgramLimitExceeded, "option \"%s\" is too long", opt.Name).
					WithDetail("It has %d bytes, and the maximum is %d.", len(o.Writer), maxWriter)
			}
		case "renew":
			if o.Quiet = opt.Value == "client"; !o.Quiet && opt.Value != "node" {
				err = sql.OptionError(stmt, opt, "renew is 'node' or 'client'")
			}
		case "token":
			hasToken, o.Attempt.Role = true, uint32(role)
			o.Attempt.Program, err = tokenOption(stmt, opt)
		case "attempt":
			o.Attempt.Number, err = attemptOption(stmt, opt)
		default:
			err = sql.OptionError(stmt, opt, fmt.Sprintf("unrecognized option \"%s\" of %s", opt.Name, stmt.Tag()))
		}
		if err != nil {
			return o, err
		}
	}
	if hasToken == o.Attempt.IsZero() {
		return o, pgerror.Newf(pgerrcode.InvalidParameterValue, "options \"token\" and \"attempt\" must be given together").
			WithHint("Make a random token when the program starts, and count its claims from 1.")
	}
	return o, nil
}

// tokenOption returns the digest of a claim's token. The token itself never leaves the session. An unquoted word is
// refused, because programs that write None or undefined for a missing value would all share one token.
func tokenOption(stmt sql.Statement, opt sql.Option) ([16]byte, error) {
	if opt.Kind != sql.OptionString || opt.Value == "" {
		return [16]byte{}, sql.OptionError(stmt, opt, "option \"token\" must be a string that is not empty")
	}
	digest := sha256.Sum256([]byte(opt.Value))
	return [16]byte(digest[:]), nil
}

// attemptOption parses the option "attempt". Its error does not quote the value, which may be a misplaced token.
func attemptOption(stmt sql.Statement, opt sql.Option) (uint64, error) {
	n, err := strconv.ParseInt(opt.Value, 10, 64)
	if err != nil || n < 1 {
		return 0, sql.OptionError(stmt, opt, "option \"attempt\" must be a bigint of at least 1")
	}
	return uint64(n), nil
}
