"""Reports the sales every two seconds, if they have changed. Of several instances, one is elected."""

import os
import sys

import walle

name, stop = sys.argv[1], walle.stop_on_signals()


def report(claim: walle.Claim) -> None:
    reported = None
    while claim.active:
        [sales] = client.query("SELECT count(*) AS orders, coalesce(sum(cents), 0) AS cents FROM orders", stop=stop)
        if sales != reported:
            claim.append({**sales, "reporter": name})  # the stream refuses this from a former leader
            reported = sales
        claim.sleep(2)


with walle.Client(os.environ["CLUSTER_URL"]) as client:
    client.lead("reports", report, name=name, lease=5, stop=stop)
