package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/walle-log/walle/client"
)

const maxScriptBytes = 64 << 20

// service takes SQL statements in the body of a POST, and answers with their rows as JSON.
type service struct{ db *database }

func newHandler(db *database) http.Handler {
	s := &service{db}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /exec", func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, db.update) })
	mux.HandleFunc("POST /query", s.query)
	return http.NewCrossOriginProtection().Handler(mux)
}

// query first waits for all acknowledged transactions, unless the request accepts stale data.
func (s *service) query(w http.ResponseWriter, r *http.Request) {
	if !r.URL.Query().Has("stale") {
		if err := s.db.replica.Sync(r.Context()); err != nil {
			s.fail(w, r, err)
			return
		}
	}
	s.serve(w, r, s.db.view)
}

// transactor is database.update or database.view.
type transactor func(context.Context, func(*sqlite3.Conn) error) error

func (s *service) serve(w http.ResponseWriter, r *http.Request, transact transactor) {
	script, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxScriptBytes))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var answer []byte
	err = transact(r.Context(), func(conn *sqlite3.Conn) error {
		rows, err := runScript(conn, string(script), r.URL.Query()["arg"])
		if err == nil {
			answer, err = json.Marshal(rows)
		}
		return err
	})
	if err != nil {
		s.fail(w, r, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(append(answer, '\n'))
}

// fail answers with an error. Status 504 is the only one with which the transaction may still have taken effect.
func (s *service) fail(w http.ResponseWriter, r *http.Request, err error) {
	leader := s.db.replica.Leader().Name
	switch {
	case errors.Is(err, client.ErrUnknown):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case errors.Is(err, client.ErrNotLeader) && leader != "":
		http.Redirect(w, r, "http://"+leader+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	case errors.As(err, new(sqlite3.ErrorCode)), errors.As(err, new(*json.UnsupportedValueError)):
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// runScript runs statements, in each of which ?1, ?2 and so on stand for args. It returns the rows of all of them.
func runScript(conn *sqlite3.Conn, script string, args []string) ([][]any, error) {
	if strings.ContainsRune(script, 0) { // SQLite would ignore what follows
		return nil, fmt.Errorf("%w: the statements contain a NUL byte", sqlite3.MISUSE)
	}
	rows := [][]any{}
	for {
		stmt, rest, err := conn.Prepare(script)
		if stmt == nil {
			return rows, err
		}
		// ATTACH and VACUUM INTO could reach any file of this machine. A plain VACUUM attaches a temporary one.
		conn.Limit(sqlite3.LIMIT_ATTACHED, 0)
		if strings.EqualFold(strings.Trim(strings.TrimSuffix(script, rest), "; \t\r\n"), "VACUUM") {
			conn.Limit(sqlite3.LIMIT_ATTACHED, 1)
		}
		if rows, err = appendRows(rows, stmt, args); err != nil {
			return nil, err
		}
		script = rest
	}
}

func appendRows(rows [][]any, stmt *sqlite3.Stmt, args []string) ([][]any, error) {
	defer stmt.Close()
	if stmt.BindCount() > len(args) {
		return nil, fmt.Errorf("%w: a parameter has no arg", sqlite3.MISUSE)
	}
	for i, arg := range args[:stmt.BindCount()] {
		if err := stmt.BindText(i+1, arg); err != nil {
			return nil, err
		}
	}
	for stmt.Step() {
		row := make([]any, stmt.ColumnCount())
		if err := stmt.Columns(row...); err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, stmt.Err()
}
