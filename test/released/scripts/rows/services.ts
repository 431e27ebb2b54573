import { type Row, sh } from '../row.ts';

export const serviceRows: Row[] = [
  {
    name: 'register a server, and reach it through a gateway',
    since: '0.2.0',
    isSlow: true,
    sh: sh`
      node -e 'http.createServer((q, r) => r.end(q.url + "\n")).listen(process.env.PORT1, "127.0.0.1")' &
      doozer register -id a -tag blue api "127.0.0.1:$PORT1" &
      register=$!
      doozer route -tag blue shop.example/api api
      doozer gateway -l "127.0.0.1:$PORT2" -admin "127.0.0.1:$PORT3" &
      gateway=$!
      eventually curl -f -H 'Host: shop.example' "http://127.0.0.1:$PORT2/api"
      curl -fsS -H 'Host: shop.example' "http://127.0.0.1:$PORT2/api/items?page=2"
      stop $gateway
      stop $register`,
  },
  {
    name: 'list routes and instances, and change a weight',
    since: '0.2.0',
    given: { '/service/api/a': '{"address":"127.0.0.1:15160","static":true,"tags":["blue"]}' },
    sh: sh`
      doozer route shop.example api >/dev/null
      doozer -json route
      doozer services -weight 10 api a
      doozer -json services api`,
  },
  {
    name: 'a route with options',
    since: '0.3.0',
    isMain: true,
    sh: sh`doozer route --strip --sticky '*.example/api' api`,
  },
  {
    name: 'supervise a program, and stop it',
    since: '0.2.0',
    isSlow: true,
    sh: sh`
      trap 'kill $! 2>/dev/null || true' EXIT
      doozer run -local job -- sh -c 'echo started >started; exec sleep 120' >/dev/null &
      eventually test -s started
      doozer run -stop job >/dev/null
      wait $!
      cat started
      doozer run job >/dev/null || echo "status $?"`,
  },
  {
    name: 'a route that closes its connections',
    since: '0.4.0',
    notes: ['Earlier gateways ignore the [route option'],
    isSlow: true,
    sh: sh`doozer route --close shop.example api`,
  },
  {
    name: 'send POST requests through a gateway, and read its admin port and its DNS weights',
    since: '0.2.0',
    notes: [
      'A gateway reuses connections for POST',
      'A gateway adds `Via`',
      "A gateway's admin port rejects",
      'SRV weights for named ports',
    ],
    isSlow: true,
    given: {
      '/service/db/a': '{"address":"127.0.0.2:15160","static":true,"ports":{"admin":1}}',
      '/service/db/b': '{"address":"127.0.0.3:15160","static":true,"ports":{"admin":2}}',
    },
    sh: sh`
      node -e 'http.createServer((q, r) => q.pipe(r)).listen(process.env.PORT1, "127.0.0.1")' &
      echo '{"address":"127.0.0.1:'$PORT1'","static":true}' | doozer add /service/api/a >/dev/null
      doozer services -weight 25 db b >/dev/null
      doozer gateway -l "127.0.0.1:$PORT2" -admin "127.0.0.1:$PORT3" -dns "127.0.0.1:$PORT4" &
      eventually curl -f -H 'Host: api.localhost' "http://127.0.0.1:$PORT2/"
      for body in one two; do curl -fsS -H 'Host: api.localhost' -d "$body" "http://127.0.0.1:$PORT2/"; echo; done
      curl -sS -o /dev/null -w '%{http_code}\n' "http://127.0.0.1:$PORT3/metrics"
      node -e '
        dns.setServers(["127.0.0.1:" + process.env.PORT4]);
        dns.promises.resolveSrv("_admin._tcp.db.service.doozer").then((records) => {
          const [a, b] = records.sort((a, b) => a.port - b.port);
          console.log(a.weight / b.weight);
        })'
      stop $!`,
  },
  {
    name: 'the default certificate of a gateway that has two',
    since: '0.2.0',
    notes: ['selects among several `--tlscert`'],
    isSlow: true,
    sh: sh`
      for name in first last; do
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$name" \
          -addext "subjectAltName=DNS:$name" -keyout "$name.key" -out "$name.pem" 2>/dev/null
      done
      doozer gateway -l "127.0.0.1:$PORT1" -admin "127.0.0.1:$PORT2" -tls "127.0.0.1:$PORT3" \
        -tlscert first.pem -tlskey first.key -tlscert last.pem -tlskey last.key &
      served() { openssl s_client -connect "127.0.0.1:$PORT3" "$@" </dev/null 2>/dev/null | grep '^subject='; }
      eventually served
      served -servername last
      served -noservername
      stop $!`,
    differs: {
      '0.2.0': {
        in: ['output'],
        conflicts:
          '0.3.0 made the first certificate the default, where 0.2.0 ignored all but the last',
      },
    },
  },
];
