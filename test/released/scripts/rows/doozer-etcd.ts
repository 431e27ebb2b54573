import { type Row, sh } from '../row.ts';
import { startProxy } from './nodes.ts';

/** `start_member URL OPTIONS` starts a member whose clients connect to URL, and sets `$member`. */
const prelude = sh`
  peer="http://127.0.0.1:$PORT1"
  start_member() {
    url=$1; shift
    doozer-etcd --data-dir data --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
      --listen-client-urls "$url" --advertise-client-urls "$url" "$@" >>member.log 2>&1 &
    member=$!
  }
  call() { method=$1; shift; curl -fsS "$url/v3/$method" -d "$@"; }`;

/** Creates a root CA, an intermediate one, and a certificate that the intermediate has signed for the user root. */
const certificates = sh`
  issue() {
    name=$1; shift
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$name" -keyout "$name.key" -out "$name.pem" "$@" 2>/dev/null
  }
  issue ca
  issue middle -CA ca.pem -CAkey ca.key
  issue root -CA middle.pem -CAkey middle.key -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:false
  cat middle.pem ca.pem >both.pem
  tls='--cacert both.pem --cert root.pem --key root.key'`;

const rows: Row[] = [
  {
    name: 'doozer-etcd: wipe a member, and start it again',
    since: '0.4.0',
    notes: ['creates the directory `member/snap/db`', 'creates an empty `member/wal`'],
    sh: sh`${prelude}
      for round in 1 2; do
        start_member "http://127.0.0.1:$PORT2"
        eventually call kv/range '{"key":"YQ=="}'
        call kv/range '{"key":"YQ=="}' | grep -c kvs || true
        call kv/put '{"key":"YQ=="}' >/dev/null
        stop $member || true
        rm -r data/member
      done`,
  },
  {
    name: 'doozer-etcd: find the process, and its fatal error',
    since: '0.4.0',
    notes: ['its command line starts with `etcd`'],
    sh: sh`${prelude}
      start_member "http://127.0.0.1:$PORT2"
      eventually call kv/range '{"key":"YQ=="}'
      ps -o args= -p $member | grep -c doozer-etcd
      : >member.log
      start_member "http://127.0.0.1:$PORT2"
      wait $member || echo "status $?"
      grep -q doozer-etcd member.log`,
  },
  {
    name: 'doozer-etcd: start all members of a new cluster',
    since: '0.4.0',
    notes: ['a majority of empty `doozer-etcd` members'],
    sh: sh`${prelude}
      cluster="a=$peer,b=http://127.0.0.1:$PORT3"
      peer="http://127.0.0.1:$PORT3" start_member "http://127.0.0.1:$PORT4" --data-dir other --name b --initial-cluster "$cluster"
      start_member "http://127.0.0.1:$PORT2" --name a --initial-cluster "$cluster"
      eventually call kv/put '{"key":"YQ=="}'
      call cluster/member/list '{}' | grep -o '"name":"[ab]"' | sort`,
  },
  {
    name: 'doozer-etcd: follow the advice of a sole member whose DOOZERD_SEED is a proxy for it',
    since: '0.8.0',
    sh: sh`${prelude}${startProxy}
      export DOOZERD_SEED="127.0.0.1:$PORT2"
      start_member "http://127.0.0.1:$PORT3"
      eventually grep 'DOOZERD_SEED_COUNT 1 only if' member.log
      stop $member || true
      DOOZERD_SEED_COUNT=1 start_member "http://127.0.0.1:$PORT3"
      eventually call kv/put '{"key":"YQ=="}'
      call kv/range '{"key":"YQ=="}' | grep -c kvs`,
  },
  {
    name: 'doozer-etcd: connect with a certificate of an intermediate CA',
    since: '0.4.0',
    notes: ['An intermediate CA in a CA file'],
    sh: sh`${prelude}${certificates}
      start_member "https://127.0.0.1:$PORT2" --cert-file root.pem --key-file root.key --trusted-ca-file both.pem --client-cert-auth
      eventually call kv/put '{"key":"YQ=="}' $tls
      call kv/range '{"key":"YQ=="}' $tls | grep -c kvs
      call kv/range '{"key":"YQ=="}' --cacert both.pem >/dev/null || echo refused`,
  },
  {
    name: 'doozer-etcd: log in with a certificate, with and without --client-cert-auth',
    since: '0.4.0',
    notes: ['Without `--client-cert-auth`'],
    sh: sh`${prelude}${certificates}
      for flag in --client-cert-auth ''; do
        start_member "https://127.0.0.1:$PORT2" --cert-file root.pem --key-file root.key --trusted-ca-file both.pem $flag
        eventually call kv/put '{"key":"YQ=="}' $tls
        call auth/user/add '{"name":"root","password":"root-password"}' $tls >/dev/null
        call auth/user/grant '{"user":"root","role":"root"}' $tls >/dev/null
        call auth/enable '{}' $tls >/dev/null
        call kv/range '{"key":"YQ=="}' $tls >/dev/null && echo served || echo refused
        stop $member || true
        rm -r data
      done`,
    differs: {
      '0.4.0': {
        in: ['output'],
        corrects: 'a certificate gave access that etcd denies with these flags',
      },
    },
  },
];

export const doozerEtcdRows: Row[] = rows.map((row) => ({ ...row, isSlow: true }));
