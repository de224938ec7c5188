# The command of both consumers. It notes each finished job in a file with the consumer's name.
read -r kind
case $WALLE_CONSUMER:$kind in
*:slow) sleep 1 ;; # longer than the grace of a deploy
mailer:poison) exit 65 ;;
resizer:poison)
	sleep 0.3 # until it has neighbours
	kill -9 "$WORKER"
	exec sleep 600
	;;
esac
if [ "$WALLE_CONSUMER" = mailer ] && [ -e outage ]; then
	echo "the mail server is away" >&2
	exit 1
fi
echo "$WALLE_ENTRY_ID $kind" >>"$WALLE_CONSUMER"
