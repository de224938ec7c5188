package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/console"
	"github.com/walle-log/walle/server"
)

const demoInContainer = `The demo ignores WALLE_SQL and listens only on loopback, so it cannot be reached from outside a container.
For that, run the image without "demo" (see "In a container" in docs/operations/install.md):

    docker run -v walle:/var/lib/walle -p 127.0.0.1:7432:7432 -e WALLE_INSECURE=true walle
`

func demoCommand() *cobra.Command {
	d := server.Demo{Version: version()}
	var level, listen string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a cluster of three nodes in one process, to try things out",
		Long: `Run a cluster on loopback until interrupted. All nodes are in this process. The
data is kept, and the next run continues with it.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if d.Log, err = newLogger(cmd, level); err != nil {
				return err
			}
			d.Out = cmd.OutOrStdout()
			if os.Getenv(variableOf("sql")) != "" { // the container image sets this variable
				fmt.Fprint(d.Out, demoInContainer+"\n")
			}
			if listen != "" {
				d.Console = demoConsole(console.Config{Listen: listen, Version: d.Version, Out: d.Out})
			}
			return d.Run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&d.Data, "data", "./walle-data", "`directory` with a data directory for each node")
	f.StringVar(&d.Archive, "archive", "", "`directory` for the older entries of streams with local_retention or local_bytes")
	f.IntVar(&d.Nodes, "nodes", 3, "number of nodes; existing data keeps its number")
	f.IntVar(&d.SQLPort, "sql-port", 7432, "`port` of the first node for clients; each further node adds 10")
	f.StringVar(&level, "log-level", "warn", "debug, info, warn or error")
	f.StringVar(&listen, "console", console.DefaultListen, "`address` of the web console, on loopback; \"\" for none")
	return cmd
}

// demoConsole returns the function that starts the web console, for the field server.Demo.Console.
func demoConsole(cfg console.Config) func(context.Context, *server.DemoNodes) (string, func(), error) {
	return func(ctx context.Context, nodes *server.DemoNodes) (link string, stop func(), err error) {
		cfg.Demo = nodes
		if cfg.Cluster, err = console.DemoConfig(nodes.Addresses()); err != nil {
			return "", nil, err
		}
		c, err := console.Start(ctx, cfg)
		if err != nil {
			return "", nil, err
		}
		return c.Link(), c.Close, nil
	}
}
