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
];
