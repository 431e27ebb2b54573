import { laterBackup, type Row, sh } from '../row.ts';

const nodeIds = /\b[A-Z2-7]{16}\b/g;

export const clusterRows: Row[] = [
  {
    name: 'the fields of the status',
    since: '0.1.0',
    isMain: true,
    sh: sh`doozer -json status || test $? = 1`,
    comparesOnlyTypes: true,
  },
  {
    name: 'find a node among the members, and read its log level',
    since: '0.1.0',
    sh: sh`
      id=$(doozer self)
      doozer members | grep "$id" | while read -r id address role slot; do echo "$address $role $slot"; done
      doozer -json log-level`,
    varies: nodeIds,
  },
  {
    name: 'list the clients',
    since: '0.2.0',
    isSlow: true,
    sh: sh`doozer -json clients | sed -n 1p`,
    comparesOnlyTypes: true,
  },
  {
    name: 'finish an upgrade that is already finished',
    since: '0.2.0',
    sh: sh`doozer -json finish-upgrade`,
  },
  {
    name: 'look for lost keys in an intact cluster',
    since: '0.5.0',
    given: { '/a': 'x' },
    sh: sh`doozer -json lost-keys && doozer -json lost-keys -drop -yes`,
    warns: /no lost keys were found/,
  },
  {
    name: 'add a voter, make it the leader, and remove the first node',
    since: '0.1.0',
    isSlow: true,
    sh: sh`
      start_node $PORT1 -data none
      first=$node
      start_node $PORT2 -data none -a "127.0.0.1:$PORT1"
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT2"
      doozer -json promote "127.0.0.1:$PORT2"
      doozer -json transfer "127.0.0.1:$PORT2"
      doozer -json demote "127.0.0.1:$PORT1"
      kill -STOP $first
      doozer -json kick "127.0.0.1:$PORT1"`,
    varies: nodeIds,
  },
  {
    name: 'give a client a secret for one directory',
    since: '0.2.0',
    isSlow: true,
    sh: sh`
      export DOOZER_RWSECRET=operator-secret-for-this-test
      start_node $PORT1 -data none
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1&sk=$DOOZER_RWSECRET"
      secret=$(doozer access -write '/config/**' add deploy)
      for path in config/a private/a; do
        curl -sS -o /dev/null -w '%{http_code}\n' -u "any:$secret" -X PUT -d x "http://127.0.0.1:$PORT1/v1/tree/$path"
      done
      doozer -json access remove deploy`,
  },
  {
    name: 'prepare a secure cluster, and give an application its URI and limits',
    since: '0.7.0',
    isSlow: true,
    sh: sh`
      doozer init shop --seed "127.0.0.1:$PORT1,127.0.0.1:$PORT2,127.0.0.1:$PORT3" --backup none >/dev/null
      ls shop.*
      for port in $PORT1 $PORT2 $PORT3; do doozerd --config shop.yaml --listen "127.0.0.1:$port" -w false 2>/dev/null & done
      . ./shop.env
      eventually doozer put /app/a one
      uri=$(doozer access add app --write '/app/**' --uri)
      doozer access ca | sed -n 1p
      doozer --json access limit app --connections 20 --leases 2
      doozer -a "$uri" cat /app/a
      doozer -a "$uri" put /other x || echo "status $?"
      doozer --json access evict app >/dev/null`,
  },
  {
    name: 'evict an account after its removal',
    since: '0.7.0',
    notes: ['`access evict` exits with 1'],
    isSlow: true,
    sh: sh`
      export DOOZER_RWSECRET=operator-secret-for-this-test
      start_node $PORT1 -data none
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1&sk=$DOOZER_RWSECRET"
      doozer access add app --write /app >/dev/null
      doozer access remove app
      doozer access evict app`,
  },
  {
    name: 'set a quota, and write until it is full',
    since: '0.7.0',
    given: { '/limited/a': '1' },
    sh: sh`
      doozer quota /limited --files 1 --json
      doozer put /limited/b 2 || echo "status $?"
      doozer --json quota
      doozer --json quota /limited --remove`,
  },
  {
    name: 'back up a cluster, check its directory, and restore it',
    since: '0.2.0',
    omitsClients: laterBackup,
    isSlow: true,
    sh: sh`
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1"
      mkdir store
      doozer backup init "$HOME/store" >/dev/null
      start_node $PORT1 -c shop -data data -backup "$HOME/store"
      printf kept | doozer add /a >/dev/null
      eventually doozer backup get "$HOME/store" /a
      stop $node
      doozerd check data >/dev/null
      doozerd restore -c shop -from "$HOME/store" -l "127.0.0.1:$PORT1" restored >/dev/null
      doozerd new-epoch -yes restored >/dev/null
      start_node $PORT1 -c shop -data restored
      doozer -json get /a`,
  },
  {
    name: 'retire and confirm a backup, and turn its node into a copy',
    since: '0.8.0',
    omitsClients: laterBackup,
    isSlow: true,
    sh: sh`
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1"
      mkdir store
      doozer backup init "$HOME/store" >/dev/null
      start_node $PORT1 -c shop -data data -backup "$HOME/store"
      printf kept | doozer add /a >/dev/null
      eventually doozer backup get "$HOME/store" /a
      stop $node
      doozer backup retire "$HOME/store" --json
      doozer backup confirm "$HOME/store" --json
      doozerd new-epoch --copy --yes data >/dev/null
      start_node $PORT1 -c shop -data data
      doozer -json get /a`,
    comparesOnlyTypes: true,
  },
  {
    name: 'import a snapshot of etcd',
    since: '0.3.0',
    isSlow: true,
    sh: sh`
      tar -xzf "$RELEASED/3ff663f/folders.tgz" etcd-snapshot.db
      start_node $PORT1 -data none --etcd "127.0.0.1:$PORT2"
      doozer etcd import etcd-snapshot.db --json -a "127.0.0.1:$PORT1"
      curl -fsS "http://127.0.0.1:$PORT2/v3/kv/range" -d '{"key":"AA==","range_end":"AA==","count_only":true}' | grep -o '"count":"[0-9]*"'`,
  },
];
