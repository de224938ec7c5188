package settings

// A node that is drained or cut off poses as read-only, so that a driver with several hosts skips it. No statement is refused
// because of that. Drivers ask one of two questions, and do not tell which answer they want:
//
//	transaction_read_only                 read-write and read-only; in JDBC, every targetServerType
//	in_hot_standby, pg_is_in_recovery()   primary, standby and prefer-standby
//
// A drained node answers both as a standby. One that is cut off changes only the first answer, or else prefer-standby would
// send all readers to the one node with stale rows. Rejected: failing the second question, so that all its askers skip the
// node. pg_dump asks it too, and must work on a cluster's last survivor.
//
// A node that is cut off poses only to the sessions that begin meanwhile. Older ones have chosen their node, and a pool
// would close them although the partition may be about to end. It leaves in_hot_standby out of the parameters of the login,
// so that libpq asks with a query, as pgx and JDBC do anyway.

const inHotStandby = "in_hot_standby"

// posesAsReadOnly reports whether transaction_read_only is on in any transaction.
func (s *Session) posesAsReadOnly() bool {
	return s.owner.IsDrained() || (s.beganCutOff && s.isCutOff())
}

// isCutOff is false for a session that wants to wait for a majority however long it takes.
func (s *Session) isCutOff() bool { return s.Timeouts.Append != Unlimited && s.owner.IsCutOff() }

// reportStandby reports in_hot_standby, or postpones that while the node is cut off.
func (s *Session) reportStandby() {
	isDrained := s.owner.IsDrained()
	s.beganCutOff = !isDrained && s.isCutOff()
	if !s.beganCutOff {
		s.owner.ReportSetting(inHotStandby, OnOff(isDrained))
	}
}
