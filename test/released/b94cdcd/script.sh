#!/bin/sh
# A script that follows the guides of 0.11.0. Change it only for a deliberate break.
# DOOZER_URI names a cluster, whose node has the address ADDRESS and the secret SECRET.
set -eu
exec </dev/null

fail() { echo "$*" >&2; exit 1; }
# usage: prints TEXT COMMAND...
prints() {
  expected=$1; shift
  actual=$("$@") || fail "$*: exited with $?"
  [ "$actual" = "$expected" ] || fail "$*: printed \"$actual\" instead of \"$expected\""
}
# usage: exits STATUS COMMAND...
exits() {
  expected=$1; shift
  "$@" && actual=0 || actual=$?
  [ "$actual" = "$expected" ] || fail "$*: exited with $actual instead of $expected"
}
# usage: field NAME COMMAND...; prints that field of the first line of JSON.
field() {
  name=$1; shift
  "$@" | node -p "JSON.parse(fs.readFileSync(0, 'utf8').split('\n')[0]).$name + ''"
}

# command-line.md: writing and reading
doozer put /site/colour blue
prints blue doozer cat /site/colour
revision=$(field revision doozer cat --json /site/colour)
doozer put /site/colour green --if-revision "$revision"
exits 1 doozer put /site/colour red --if-revision "$revision"
printf %s '-@ text' | doozer put /site/odd -
doozer cp -r /site /test
doozer mv /test/odd /archive/
prints '-@ text' doozer cat /archive/odd
prints colour doozer ls /test
doozer put /maintenance on --ttl 7d
prints true field 'leftMs > 0' doozer stat --json /maintenance
doozer put /maintenance off
prints off doozer cat /maintenance

# command-line.md: deleting, the history and undo
doozer rm -r /test
exits 1 doozer cat /test/colour
doozer undo /test --last --yes
prints green doozer cat /test/colour
prints /site/colour field path doozer history --json /site/colour

# command-line.md: locks and leaders
prints held doozer lock --length 5m deploy -- echo held
exits 122 doozer lock --length 5m deploy -- doozer lock --try deploy -- true
doozer lock --try --min-hold 1s --length 5m backup -- true
exits 7 doozer elect --length 5m mail -- sh -c 'exit 7'

# command-line.md: running a program on each change
doozer watch /site/colour --initial -- touch reloaded &
until [ -e reloaded ]; do kill -0 $!; sleep 0.1; done
kill $!
wait $! || true

# command-line.md: coming from etcdctl or Consul
doozer kv put consul/key value
prints value doozer kv get consul/key
doozer del --prefix /consul/k
exits 1 doozer cat /consul/key

# import-and-export.md
printf 'db:\n  port: 5432\nhosts: [a, b]\n' >app.yaml
doozer import /app app.yaml
prints b doozer cat /app/hosts/1
doozer export /app --format json >app.json
doozer put /app/extra x
doozer import /app app.json --prune --dry-run
prints x doozer cat /app/extra
doozer import /app app.json --prune
exits 1 doozer cat /app/extra
prints db__port=5432 sh -c 'doozer export /app --format env | grep db__'

# config.md
printf 'db:\n  port: 5432 # the default\n' >shop.yaml
doozer config apply /settings/shop.yaml shop.yaml
doozer config set /settings/shop.yaml db.port 6432
prints 6432 doozer config get /settings/shop.yaml db.port
doozer config rollback /settings/shop.yaml
prints "$(cat shop.yaml)" doozer cat /settings/shop.yaml

# keys.md
prints 20001 doozer keys --form short --start 20001 receipts

# services.md and run.md
trap 'doozer run --state state --stop api' EXIT
doozer run --state state --port 8080 --advertise 127.0.0.1 --check none api -- sleep 1000 &
until doozer services api | grep -q '127.0.0.1:8080.*passing'; do kill -0 $!; sleep 0.2; done
doozer run --state state api
doozer run --state state --stop api
trap - EXIT
wait $!

# http.md
url=http://$ADDRESS/v1/tree
http() { curl -fsS --noproxy '*' -H "Authorization: Bearer $SECRET" "$@"; }
echo hello | http -T- "$url/welcome"
prints hello http "$url/welcome"
http -X PUT -d sale "$url/banner?ttl=7d"
prints true field 'leftMs > 0' doozer stat --json /banner
prints colour,odd field names http "$url/site/"
lock="$url/lock/http?length=5m"
revision=$(field revision http -X PUT -d host -H 'If-None-Match: *' "$lock")
exits 22 http -X PUT -d other -H 'If-None-Match: *' "$lock"
http -X DELETE -H "If-Match: \"$revision\"" "$url/lock/http"
prints 3 field deleted http -X DELETE "$url/app?recursive"

# command-line.md: client permissions
deploy="doozer:?ca=$ADDRESS&sk=$(doozer access add deploy --read '/**' --write '/site/**')"
DOOZER_URI=$deploy doozer put /site/colour black
exits 2 env DOOZER_URI="$deploy" doozer put /other x

prints 1 field members.length sh -c 'doozer --json status || [ $? = 1 ]'
