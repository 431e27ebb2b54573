#!/bin/sh
# The tests start this script as `etcd`. The marker shows that a test did start a server.
: >"$STARTED_MARKER"
exec "$SERVER_PROGRAM" "$@"
