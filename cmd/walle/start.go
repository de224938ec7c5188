package main

import (
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/server"
)

func startCommand() *cobra.Command {
	cfg := server.Config{Version: version(), NotifySocket: os.Getenv("NOTIFY_SOCKET")}
	var cluster, join, level string
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Run one node",
		Long: `Run one node until it gets SIGTERM or SIGINT. SIGHUP reloads its certificates.

Without --cluster the node is a cluster by itself. With --cluster, the named
nodes form a cluster at their first start, when all of them are connected. Later
starts may omit the flag, or give other addresses. A new node that --cluster does
not name joins that cluster, and so does one whose predecessor was dropped: all
machines can have the same --cluster.

Each flag can also be set by an environment variable: WALLE_DRAIN_TIME sets
--drain-time. The command line takes precedence.`,
		Example: `  walle start
  walle start --node n1 --data /var/lib/walle --sql 10.0.0.1:7432 --peer 10.0.0.1:7433 --insecure \
      --cluster n1=10.0.0.1:7433,n2=10.0.0.2:7433,n3=10.0.0.3:7433`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			reloads := make(chan os.Signal, 1)
			signal.Notify(reloads, syscall.SIGHUP)
			defer signal.Stop(reloads)
			cfg.Reloads = reloads
			complaints, err := setFromEnvironment(cmd, os.Environ())
			if err != nil {
				return err
			}
			if cfg.Cluster, err = server.ParseCluster(cluster); err != nil {
				return err
			}
			if cfg.Join, err = server.ParseJoin(join, cfg.Cluster); err != nil {
				return err
			}
			cfg.Bare = cfg.Node == "" && len(cfg.Cluster) == 0 && !cmd.Flags().Changed("data")
			if !cmd.Flags().Changed("audit") {
				cfg.Audit = cfg.Certs != ""
			}
			if err := cfg.Validate(); err != nil {
				return err
			}
			log, err := newLogger(cmd, level)
			if err != nil {
				return err
			}
			for _, c := range complaints {
				log.Warn(c)
			}
			// Load the builtins now, or the first query would take 50 ms longer. In a rolling restart, that first
			// query comes from a leader that is moving to this node.
			go builtins.Load()
			return explainDenied(server.Run(cmd.Context(), cfg, log))
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Node, "node", "", "the node's `name` in its cluster (default: the name in the data directory, or n1)")
	f.StringVar(&cfg.Data, "data", "./walle-data/n1", "data `directory`")
	f.StringVar(&cfg.SQL, "sql", "127.0.0.1:7432", "address for PostgreSQL clients, `host:port`")
	f.StringVar(&cfg.Peer, "peer", "127.0.0.1:7433", "address for other nodes, `host:port`")
	f.StringVar(&cfg.Advertise, "advertise", "", "`host` or host:port at which other nodes reach this one (default: its address in --cluster, or --peer)")
	f.StringVar(&cfg.AdvertiseSQL, "advertise-sql", "", "`host` or host:port at which clients reach this node (default: --sql; if that has no host, the host of --advertise)")
	f.StringVar(&cfg.HTTP, "http", "", "address for /metrics, /healthz, /readyz and /debug/pprof/, `host:port` (default: off)")
	f.StringVar(&cluster, "cluster", "", "the first `members` of the cluster, name=host:port,…; other new nodes join them")
	f.StringVar(&join, "join", "", "a new node joins the cluster of the nodes at these `addresses`, host:port,…")
	f.StringVar(&cfg.AcceptRollback, "accept-rollback", "", "start a data directory that was refused as a copy or an earlier state, and risk acknowledged entries; the refusal has the `token`")
	f.StringVar(&cfg.Region, "region", "", "the `name` of the node's region: replicas are spread over regions")
	f.StringVar(&cfg.Zone, "zone", "", "the `name` of the node's zone, a part of the region that may fail as a whole")
	f.StringVar(&cfg.Host, "host-name", "", "the `name` of the node's machine: replicas are spread over hosts (default: the host of --advertise)")
	f.StringVar(&cfg.Certs, "certs", "", "`directory` with the certificates of walle cert: clients and other nodes need TLS and a certificate (default: no TLS)")
	f.BoolVar(&cfg.ForTests, "for-tests", false, "accept production's definitions: create the roles that they name, and ignore a placement or an archive that is missing")
	f.BoolVar(&cfg.AcceptInsecure, "accept-insecure", false, "with --certs, also accept clients and nodes without TLS, while a cluster changes to it")
	f.StringVar(&cfg.Password, "password-file", "", "`file` with the password that the role walle gets if it has never had one")
	f.BoolVar(&cfg.ResetPassword, "reset-password", false, "give the role walle the password of --password-file even if it has one, and let it log in")
	f.BoolVar(&cfg.AdmitLocalWalle, "admit-local-walle", false, "let any client on loopback log in as walle without a proof, if the password is lost and there is no majority to reset it")
	f.DurationVar(&cfg.SlowStatement, "log-slow", 0, "log statements and appends that take this long: the default of log_min_duration_statement")
	f.BoolVar(&cfg.Audit, "audit", false, "log who logs in or is refused, and who changes streams, roles and rights (default: with --certs)")
	f.BoolVar(&cfg.Insecure, "insecure", false, "allow addresses other than loopback without certificates")
	f.Var(&cfg.MinFree, "min-free", "stop accepting entries when less than this `size` is free on the disk, such as 512MiB (default: an eighth of the disk, at most 1GiB)")
	f.Var(&cfg.Memory, "memory", "the `size` of the memory that the node plans with, if it shares its machine (default: that of the machine, container or service)")
	f.Var(&cfg.Queries, "query-memory", "limit queries when the heap reaches this `size`, such as 2GiB (default: half of the memory)")
	f.Var(&cfg.ArchiveCache, "archive-cache", "`size` of the cache of archived entries, a part of --query-memory (default: a quarter of that, at most 128MiB)")
	f.IntVar(&cfg.Clients, "max-connections", 0, "how many `clients` may be connected at a time (default: 2000, or fewer if the process may not open enough files)")
	f.Float64Var(&cfg.Scrub, "scrub-rate", server.DefaultScrubRate, "how many `MiB` a second of its entries the node reads to find damage; 0 turns this off")
	f.Float64Var(&cfg.Copy, "repair-rate", server.DefaultRepairRate, "how many `MiB` a second new and incomplete replicas on other nodes may fetch from this one; 0 is no limit")
	f.DurationVar(&cfg.Repair, "repair-after", server.DefaultRepairAfter, "how long a node may be absent before other nodes get its replicas; 0 turns this off")
	f.DurationVar(&cfg.Drain, "drain-time", server.DefaultDrainTime, "how long statements and transactions may continue after SIGTERM")
	f.DurationVar(&cfg.ClockHold, "clock-hold", clock.DefaultHold, "how long the node goes on from the former time, and deletes nothing by age, after all clocks have jumped; 0 turns this off")
	f.Uint32Var((*uint32)(&cfg.MaxClusterVersion), "max-cluster-version", 0, "hold the cluster at this `version`, so that an upgrade can be rolled back (default: it rises when the last node is upgraded)")
	f.StringVar(&level, "log-level", "info", "debug, info, warn or error")
	return cmd
}

func newLogger(cmd *cobra.Command, level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("--log-level: %w", err)
	}
	return slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: l, ReplaceAttr: nameLevel})), nil
}

// nameLevel writes level=AUDIT for the lines of the audit trail.
func nameLevel(groups []string, a slog.Attr) slog.Attr {
	if a.Key == slog.LevelKey && len(groups) == 0 && a.Value.Any() == pgfront.LevelAudit {
		a.Value = slog.StringValue("AUDIT")
	}
	return a
}
