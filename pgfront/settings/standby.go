package settings

// A node that is drained or cut off poses as read-only, so that a driver with several hosts skips it. No statement is
// refused because of that. To choose a host, drivers ask one of two questions, and the node cannot tell which answer
// they hope for:
//
//	transaction_read_only                 read-write and read-only; in JDBC, every targetServerType
//	in_hot_standby, pg_is_in_recovery()   primary, standby and prefer-standby
//
// A drained node answers both questions as a standby would. A node that is cut off changes only the first answer,
// because otherwise prefer-standby would send all readers to the one node with stale rows. Answering the second
// question with an error would make all drivers skip the node. But pg_dump asks that question too, and must work on a
// cluster's last survivor.
//
// A node that is cut off poses as read-only only to the sessions that begin while it is cut off. Older sessions have
// already chosen their node, and a pool would close them although the partition may be about to end. The node leaves
// in_hot_standby out of the parameters of the login, so that libpq asks with a query, as pgx and JDBC do anyway.

const inHotStandby = "in_hot_standby"

// posesAsReadOnly reports whether transaction_read_only shows "on" regardless of the transaction's real mode.
func (s *Session) posesAsReadOnly() bool {
	return s.owner.IsDrained() || (s.beganCutOff && s.isCutOff())
}

// isCutOff reports whether the node is cut off. It is always false for a session that waits for a majority without a
// time limit.
func (s *Session) isCutOff() bool { return s.Timeouts.Append != Unlimited && s.owner.IsCutOff() }

// reportStandby reports in_hot_standby to the client. While the node is cut off, it postpones the report.
func (s *Session) reportStandby() {
	isDrained := s.owner.IsDrained()
	s.beganCutOff = !isDrained && s.isCutOff()
	if !s.beganCutOff {
		s.owner.ReportSetting(inHotStandby, OnOff(isDrained))
	}
}
