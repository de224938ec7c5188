package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// variablePrefix is the prefix of the variables for flags: WALLE_DRAIN_TIME is
// --drain-time.
const variablePrefix = "WALLE_"

func variableOf(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// setFromEnvironment sets the flags of cmd that are not on the command line from their variables. An empty variable
// counts as unset. It returns a complaint about each WALLE_ variable that matches no flag.
func setFromEnvironment(cmd *cobra.Command, environ []string) (complaints []string, err error) {
	flags := make(map[string]*pflag.Flag)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "help" {
			flags[variableOf(f.Name)] = f
		}
	})
	for _, assignment := range environ {
		name, value, _ := strings.Cut(assignment, "=")
		f := flags[name]
		switch {
		case !strings.HasPrefix(name, variablePrefix), value == "":
		case f == nil && !kubernetes.MatchString(name):
			complaints = append(complaints, "unknown variable "+name+didYouMean("", similarVariables(cmd, name)))
		case f != nil && !f.Changed:
			if err := cmd.Flags().Set(f.Name, value); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	slices.Sort(complaints)
	return complaints, nil
}

// kubernetes matches the variables that Kubernetes sets in every container for a service
// whose name is walle, or begins with walle-.
var kubernetes = regexp.MustCompile(`^WALLE_([A-Z0-9_]+_)?(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT(_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)

func similarVariables(cmd *cobra.Command, name string) []string {
	flag := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, variablePrefix), "_", "-"))
	var variables []string
	for _, f := range alike(flagNames(cmd), flag) {
		variables = append(variables, variableOf(f))
	}
	return variables
}
