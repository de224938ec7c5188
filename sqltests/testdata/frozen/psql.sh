# See TestFrozenNode_Slow: sh psql.sh DRIVER URL
url=$2
ask() { timeout 10 psql -XAt "$url" -c 'SHOW walle.node' "$@"; }

ask -c 'SELECT pg_sleep(600)' # the test freezes the node meanwhile
[ $? != 124 ] || echo 'gave up'
cat
ask
