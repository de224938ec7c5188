package pgdata

import (
	_ "embed"
	"strings"
	"sync"
)

//go:embed settings.tsv
var settingsTSV string

// Setting is a parameter as pg_settings has it. Numbers are in Unit.
type Setting struct {
	Name        string
	Context     string // who may change it, and when
	Type        string // bool, integer, real, string or enum
	Unit        string
	Min, Max    string // of a number
	Enum        []string
	Value       string // the default
	Category    string
	Description string
}

// Settings lists PostgreSQL's parameters in the order of their names.
var Settings = sync.OnceValue(func() []Setting {
	var list []Setting
	for r := range rows(settingsTSV) {
		s := Setting{Name: r[0], Context: r[1], Type: r[2], Unit: r[3], Min: r[4], Max: r[5], Value: r[7], Category: r[8], Description: r[9]}
		if r[6] != "" {
			s.Enum = strings.Split(r[6], ",")
		}
		list = append(list, s)
	}
	return list
})
