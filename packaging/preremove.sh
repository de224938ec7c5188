#!/bin/sh
# Not on an upgrade: dpkg says "remove" and rpm 0 when the last version goes.
set -e
if [ "$1" = remove ] || [ "$1" = 0 ]; then
	if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
		systemctl stop 'walle-outbox@*.service' 'walle-postgres@*.service'
		systemctl stop 'walle@*.service'
		systemctl disable --now walle.service
	fi
fi
