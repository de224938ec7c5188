#!/usr/bin/env bash
# A worker in plain SQL, as a model for languages without a package. With walle demo running:
#
#   walle stream create signups --shared --columns 'email text'
#   walle consumer create mailer signups --workers --retry-for 1d
#   walle append signups anna@example.com
#   examples/worker.sh [URL]
#
# A job has to take less than the consumer's timeout. If a statement is lost, its job comes again after that time.
url=${1:-postgres://app@127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452/walle}
export PGCONNECT_TIMEOUT=2 PGOPTIONS='-c strict=on'

# Every statement needs a deadline, because a frozen node sends no error. Any node can take the next one.
sql() { timeout --foreground 10 psql -XqAt -v ON_ERROR_STOP=1 -v receipt="${2-}" "$url" <<<"$1"; }

while true; do
	job=$(sql "RECEIVE delivery.receipt, email FROM mailer WAIT '5s'") || { sleep 1; continue; }
	[[ $job ]] || continue
	receipt=${job%%|*} email=${job#*|}
	if [[ $email == *@* ]]; then
		echo "welcome, $email"
		sql "ACK CONSUMER mailer RECEIPTS ARRAY[:'receipt']" "$receipt"
	else
		sql "RETRY CONSUMER mailer RECEIPTS ARRAY[:'receipt'] ERROR 'not an address'" "$receipt"
	fi
done
