import { fromEach, laterBackup, type Row, sh } from '../row.ts';

const code = sh`code() { curl -sS -o /dev/null -w '%{http_code}\n' "$@"; }`;
const useFirst = sh`export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1"`;

/** Forwards $PORT2 to $PORT1, as NAT or a Service does. */
export const startProxy = sh`
  node -e '
    net.createServer((client) => {
      stream.pipeline(client, net.connect(process.env.PORT1, "127.0.0.1"), client, () => {});
    }).listen(process.env.PORT2, "127.0.0.1", () => fs.writeFileSync("listening", ""))' &
  eventually test -e listening`;

/** `seed_by_proxy OPTIONS` starts an empty node whose seed is a proxy for itself. */
const seedByProxy = sh`${startProxy}
  has_decided() { grep -q 'operator action required' node.log || curl -f "http://127.0.0.1:$PORT1/readyz"; }
  seed_by_proxy() {
    doozerd -l "127.0.0.1:$PORT1" -w false -data data --seed "127.0.0.1:$PORT2" "$@" >node.log 2>&1 &
    eventually has_decided
    grep 'operator action required' node.log >&2 && echo waits || echo started
  }`;

const rows: Row[] = [
  {
    name: 'start a node after a restore that found its store damaged',
    since: '0.2.0',
    notes: ['No node starts after an [interrupted]'],
    omitsClients: laterBackup,
    sh: sh`
      mkdir store
      doozer backup init "$HOME/store" >/dev/null
      start_node $PORT1 -c shop -data data -backup "$HOME/store"
      ${useFirst}
      printf kept | doozer add /a >/dev/null
      eventually doozer backup get "$HOME/store" /a
      stop $node
      for object in $(find store -type f -path '*/log/*'); do echo damaged >"$object"; done
      doozerd restore -c shop -from "$HOME/store" -l "127.0.0.1:$PORT1" restored >/dev/null || echo "not restored"
      try_node $PORT1 -c shop -data restored`,
    differs: fromEach(['0.2.0', '0.3.0', '0.4.0'], {
      in: ['output'],
      corrects: 'an empty cluster started in the place of the restored one',
    }),
  },
  {
    name: 'probe the health of a node',
    since: '0.4.0',
    notes: ['A node with damaged values fails `/readyz`'],
    sh: sh`
      ${code}
      start_node $PORT1 -data data --etcd "127.0.0.1:$PORT2"
      for probe in "$PORT1/readyz" "$PORT1/readyz?exclude=values-damaged" "$PORT2/health" "$PORT2/health?exclude=CORRUPT"; do
        eventually curl -f "http://127.0.0.1:$probe"
        code "http://127.0.0.1:$probe"
      done`,
  },
  {
    name: 'check the damaged directory of a sole voter',
    since: '0.2.0',
    notes: ['`doozerd check` exits with 2'],
    sh: sh`
      start_node $PORT1 -data data
      ${useFirst}
      for name in first second third; do printf "$name" | doozer add "/$name" >/dev/null; done
      stop $node
      LC_ALL=C sed -i s/second/SECOND/ data/log/*.seg
      doozerd check data >/dev/null || echo "status $?"
      try_node $PORT1 -data data`,
    differs: fromEach(['0.2.0', '0.3.0', '0.4.0'], {
      in: ['output'],
      corrects: 'the status said that a node could start',
    }),
  },
  {
    name: 'wipe a stopped node, and start a new cluster in its directory',
    since: '0.1.0',
    notes: ['A running node writes removed files again'],
    sh: sh`
      start_node $PORT1 -data data
      ${useFirst}
      printf old | doozer add /a >/dev/null
      stop $node
      rm -rf data/*
      start_node $PORT1 -data data
      doozer -json get /a`,
  },
  {
    name: 'read the reports of doozerd check and doozer run as JSON',
    since: '0.4.0',
    notes: ['have plainer labels'],
    sh: sh`
      start_node $PORT1 -data data
      stop $node
      doozerd check --json data | tr -d '\n'; echo
      trap 'kill $! 2>/dev/null || true' EXIT
      doozer run --local job -- sh -c 'echo started >started; exec sleep 120' >/dev/null &
      eventually test -s started
      eventually doozer run job
      doozer --json run job
      doozer run --stop job >/dev/null`,
    comparesOnlyTypes: true,
  },
  {
    name: 'start the seeds of a cluster together, and write',
    since: '0.3.0',
    notes: ['bootstrapped or restored with `--seed`'],
    sh: sh`
      for port in $PORT1 $PORT2 $PORT3; do
        doozerd -l "127.0.0.1:$port" -w false -data "data-$port" --seed "127.0.0.1:$PORT1" --seed "127.0.0.1:$PORT2" --seed "127.0.0.1:$PORT3" 2>/dev/null &
      done
      ${useFirst}
      eventually doozer put /a one
      doozer cat /a`,
  },
  {
    name: 'start a sole node whose seed is a proxy for it',
    since: '0.3.0',
    notes: ['A sole empty node whose seed is a Service'],
    sh: sh`${seedByProxy}
      seed_by_proxy`,
    warns:
      /--seed-count 1 only if this node is meant to be the whole cluster, and that cluster has never run/,
    differs: fromEach(['0.3.0', '0.4.0', '0.5.0', '0.6.0'], {
      in: ['output'],
      conflicts: '0.7.0 waits, because the first node behind a load balancer sees the same',
    }),
  },
  {
    name: 'follow the advice of a sole node whose seed is a proxy for it',
    since: '0.7.0',
    sh: sh`${seedByProxy}
      seed_by_proxy
      stop $! || true
      rm node.log
      seed_by_proxy --seed-count 1
      ${useFirst}
      doozer put /a one >/dev/null
      doozer cat /a`,
  },
  {
    name: 'probe the etcd port and write while the quota is full',
    since: '0.3.0',
    notes: ["etcd's `/health` fails while the quota is full", 'Nodes have a [memory quota]'],
    sh: sh`
      ${code}
      start_node $PORT1 -data none --quota 1M --etcd "127.0.0.1:$PORT2"
      ${useFirst}
      eventually curl -f "http://127.0.0.1:$PORT2/health"
      head -c 1048576 /dev/zero | doozer put /large >/dev/null
      doozer put /more x || echo "status $?"
      for probe in livez 'health?exclude=NOSPACE'; do code "http://127.0.0.1:$PORT2/$probe"; done`,
  },
  {
    name: 'start a node whose secret is an unexpanded variable',
    since: '0.3.0',
    notes: ['A new node refuses [values such as'],
    sh: sh`
      echo 'secret: $''{SECRET}' >node.yaml
      export DOOZER_RWSECRET=
      try_node $PORT1 --config node.yaml -data data`,
    differs: { '0.3.0': { in: ['output'], corrects: "the variable's name became the secret" } },
  },
  {
    name: 'start a node beside a variable of the script that starts with DOOZERD_',
    since: '0.1.0',
    notes: ['variables that start with `DOOZERD_`'],
    sh: sh`DOOZERD_PIDFILE=node.pid try_node $PORT1 -data none`,
  },
  {
    name: 'open the web view by address and by name',
    since: '0.2.0',
    notes: ['checks the host name as `/v1` does'],
    sh: sh`
      ${code}
      doozerd -l "127.0.0.1:$PORT1" -w "127.0.0.1:$PORT2" -data none 2>/dev/null &
      eventually curl -f "http://127.0.0.1:$PORT2/"
      for host in localhost doozer.example; do code -H "Host: $host" "http://127.0.0.1:$PORT2/"; done`,
    differs: {
      '0.2.0': {
        in: ['output'],
        corrects: 'any web site could read the files by pointing its name at the node',
      },
    },
  },
  {
    name: 'HTTP: a malformed request with and without the secret',
    since: '0.2.0',
    notes: ['HTTP checks permissions first'],
    sh: sh`
      export DOOZER_RWSECRET=operator-secret-for-this-test
      start_node $PORT1 -data none
      for secret in "$DOOZER_RWSECRET" wrong; do
        curl -sS -o /dev/null -w '%{http_code}\n' -u "any:$secret" -d '{' "http://127.0.0.1:$PORT1/v1/transaction"
      done`,
  },
  {
    name: 'take short keys from a cluster with a backup',
    since: '0.2.0',
    notes: ["more than their key space's `--skip` ahead"],
    sh: sh`
      mkdir store
      doozer backup init "$HOME/store" >/dev/null
      start_node $PORT1 -c shop -data data -backup "$HOME/store"
      ${useFirst}
      for round in 1 2 3; do doozer keys -form short -skip 2 -n 2 invoices; done`,
  },
  {
    name: 'set a weight with the permission to write its service',
    since: '0.2.0',
    notes: ['Permission to write one service'],
    sh: sh`
      export DOOZER_RWSECRET=operator-secret-for-this-test
      start_node $PORT1 -data none
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1&sk=$DOOZER_RWSECRET"
      printf '{"address":"127.0.0.1:15160","static":true}' | doozer add /service/api/a >/dev/null
      narrow=$(doozer access -read '/service/**' -write '/service/api/*' add instance)
      wide=$(doozer access -read '/service/**' -write '/service/api/*' -write '/service/api/*.weight' add deploy)
      for secret in "$narrow" "$wide"; do
        doozer -a "doozer:?ca=127.0.0.1:$PORT1&sk=$secret" services -weight 10 api a >/dev/null && echo set || echo "status $?"
      done`,
    differs: {
      '0.2.0': {
        in: ['output'],
        corrects: 'an instance could delete the weight with which an operator took it out',
      },
    },
  },
  {
    name: 'import a snapshot of etcd that has users',
    since: '0.3.0',
    notes: ['also imports [users]'],
    sh: sh`
      tar -xzf "$RELEASED/b92d714/folders.tgz" etcd-snapshot-users.db
      start_node $PORT1 -data none --etcd "127.0.0.1:$PORT2"
      doozer etcd import etcd-snapshot-users.db -a "127.0.0.1:$PORT1" >/dev/null
      curl -sS -o /dev/null -w '%{http_code}\n' "http://127.0.0.1:$PORT2/v3/kv/range" -d '{"key":"AA=="}'`,
    differs: {
      '0.3.0': { in: ['output'], corrects: 'the protected keys were open to all clients' },
    },
  },
];

export const nodeRows: Row[] = rows.map((row) => ({ ...row, isSlow: true }));
