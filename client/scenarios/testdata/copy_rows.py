"""Copies all rows of one stream to another, for tools/oracle/roundtrip: URL SOURCE publish|lead TARGET."""

import sys

import walle

url, source, verb, target = sys.argv[1:]
client = walle.Client(url)
rows = [entry.row for entry in client.follow(source, wait=False)]
if verb == "publish":
    client.publish(target, *rows)
else:
    client.lead(target, lambda claim: claim.append(*rows))
client.close()
