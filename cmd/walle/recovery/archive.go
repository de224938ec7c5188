package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/admin"
)

// Every node saves a new archive location before that location is used, so only a data directory from a disk snapshot
// can lack a location. Usually the recovery finds a note about the move at the former location. But the cluster may
// have been unable to write there, or may have had no archive before. Then nothing shows the move, and the operator has
// to name the location with --archive.

// laterArchives returns the locations of --archive.
func (r *recovery) laterArchives() (later []state.Location, _ error) {
	switch {
	case r.archives == nil && r.endpoint != "":
		return nil, errors.New("--archive-endpoint needs --archive")
	case r.archives != nil && r.catalog.PredatesArchives():
		return nil, errors.New("--archive: this catalog is from before release 0.4. Recover without it, and use walle restore for the archive")
	}
	for _, address := range r.archives {
		at, err := admin.ParseLocation(address, r.endpoint)
		if err != nil {
			return nil, fmt.Errorf("--archive: %w. Give s3://bucket/prefix or an absolute path, and an endpoint as https://host", err)
		}
		later = append(later, at)
	}
	return later, nil
}

// printArchive says which locations the recovery reads, and what may be lost if the operator has left one out.
func (r *recovery) printArchive(later []state.Location) {
	fmt.Fprintln(r.out)
	for _, at := range slices.Concat(r.catalog.Archive().Locations, later) {
		fmt.Fprintf(r.out, "The recovery reads the archive at %s.\n", quote.Line(at.URL))
	}
	fmt.Fprint(r.out, "If this directory is from a snapshot, and an archive was set or moved since, give each later location with --archive.\n"+
		"Otherwise the recovery may give up the entries there, and issue their ids again.\n")
	if later != nil {
		fmt.Fprint(r.out, "With --archive, start all remaining nodes with this release.\n")
	}
}
