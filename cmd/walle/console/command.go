package console

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// Command returns walle console.
func Command(version string) *cobra.Command {
	var cluster client.Flags
	cfg := Config{Version: version}
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Look at a cluster in your browser",
		Long: `Serve the web console on loopback until interrupted, and print a link that
admits one browser. The console shows what your role can see in SQL. It changes
nothing, unless you allow writes on its SQL page.`,
		Example: `  walle console
  walle console --dsn 10.0.0.1,10.0.0.2,10.0.0.3 --certs certs`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if cfg.Cluster, err = cluster.Config(nil); err != nil {
				return err
			}
			cfg.Out = cmd.OutOrStdout()
			c, err := Start(cmd.Context(), cfg)
			if err != nil {
				return client.Explain(err)
			}
			defer c.Close()
			fmt.Fprintf(cfg.Out, "The console runs until Ctrl-C. Open this link, which works once:\n\n    %s\n\n", c.Link())
			<-cmd.Context().Done()
			return nil
		},
	}
	cluster.Register(cmd.Flags())
	cmd.Flags().StringVar(&cfg.Listen, "listen", DefaultListen, "`address` on loopback; port 0 is any free port")
	return cmd
}
