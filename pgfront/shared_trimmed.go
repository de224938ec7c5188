package pgfront

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/replication"
)

// Expected versions guard a key's whole history, and a trim takes away its beginning. That does no harm if each event
// has the key's whole state, so the two are allowed together, with warnings: for the owner (package admin), for a
// session that gives a version (advisor), and for one that reads a history without its beginning (package reading).
// The option expiring_keys turns all three off.

// checkTrimmedVersions finds the hazard of a row that gives a version. A retention that cannot trim anything yet has done
// no harm, and a refusal would stop all running programs as soon as it is deployed. So until the first entry
// expires, even a strict session only gets a warning.
func checkTrimmedVersions(s *session, once *hazard.Once, id replication.StreamID) error {
	d, _ := s.server.cfg.Catalog.Snapshot().StreamByID(id)
	if d.ExpiringKeys == state.On {
		return nil
	}
	switch expiry := s.server.cluster.Health.Expiries.Of(s.life.running(), d); {
	case expiry.Begun:
		return once.Check(s.hazards, hazard.TrimmedVersions, errVersionsForgotten(d.Name))
	case d.CutsHistories() && !slices.Contains(s.warnedOfExpiry, id):
		s.warnedOfExpiry = append(s.warnedOfExpiry, id)
		s.hazards.Warn(hazard.TrimmedVersions, pgerror.Newf(pgerrcode.Warning,
			"expected versions will not stay reliable in stream \"%s\", which has a retention", d.Name).
			WithDetail("%s", expiry.Consequence()).WithHint(hintExpiringKeys))
	}
	return nil
}

const hintExpiringKeys = "If keys may expire, give the stream the option expiring_keys = true. " +
	"Otherwise keep histories in a stream without retention."

func errVersionsForgotten(stream string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.Warning, "expected versions are not reliable in stream \"%s\", which is trimmed", stream).
		WithDetail("A key may have lost its first entries. One that has lost all starts again at version 1.").
		WithHint(hintExpiringKeys + " To append each id once, declare it as PRIMARY KEY.")
}
