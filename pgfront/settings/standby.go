package settings

// A node that is drained or cut off poses as a standby of PostgreSQL, so that a driver with several hosts skips it. Only
// in_hot_standby, transaction_read_only and pg_is_in_recovery() change; no statement is refused because of them.
//
// A node that is cut off does so only for the sessions that begin meanwhile. Older ones have chosen their node, and a pool
// would close them although the partition may be about to end.
//
// Such a node also says so only when it is asked, and leaves in_hot_standby out of the parameters of the login. libpq
// then asks with a query, as pgx and JDBC do anyway. Rejected: reporting "on". Up to release 0.8, walle append and walle
// load take that for a drain, and would give up instead of waiting for the majority.

const inHotStandby = "in_hot_standby"

// isStandby is the value of in_hot_standby.
func (s *Session) isStandby() bool { return s.owner.IsDrained() || (s.beganCutOff && s.isCutOff()) }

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
