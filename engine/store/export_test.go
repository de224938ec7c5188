package store

// Flush writes the memtables to tables.
func (s *Store) Flush() error { return s.db.Flush() }
