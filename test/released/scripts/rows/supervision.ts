import { type Row, sh } from '../row.ts';

/** `supervise ARGUMENTS` returns once the program has created the file `started`. */
const supervise = sh`
  supervise() {
    doozer run -local "$@" >out 2>err &
    run=$!
    trap 'kill $run 2>/dev/null || true' EXIT
    eventually test -e started
  }`;

const rows: Row[] = [
  {
    name: 'stop a program under a lock that needs a moment to finish',
    since: '0.2.0',
    notes: ['kill a program that is still running after `--grace`'],
    sh: sh`
      doozer lock /lock -- sh -c 'trap "sleep 1; echo finished; exit" TERM; touch started; while :; do sleep 0.1; done' &
      eventually test -e started
      stop $! || true`,
  },
  {
    name: 'send SIGHUP to doozer run',
    since: '0.2.0',
    notes: ['[forwards SIGHUP]'],
    sh: sh`${supervise}
      supervise job -- sh -c 'trap : HUP; echo started >>started; while :; do sleep 0.1; done'
      kill -HUP $run
      doozer run -stop job >/dev/null
      wait $run
      cat started`,
  },
  {
    name: 'stop a supervised program behind a wrapper script',
    since: '0.2.0',
    notes: ['stops the main process first'],
    sh: sh`${supervise}
      echo 'trap "echo stopped >result; exit" TERM; touch started; while :; do sleep 0.1; done' >server.sh
      supervise job -- sh -c 'sh server.sh; true'
      doozer run -stop job >/dev/null
      wait $run
      cat result`,
  },
  {
    name: 'capture both streams of a supervised program',
    since: '0.2.0',
    notes: ['through pipes instead of a file'],
    sh: sh`${supervise}
      supervise job -- sh -c 'echo line one; echo line two >&2; touch started; exec sleep 120'
      both() { test "$(cat out err | grep -c '^line')" = 2; }
      eventually both
      doozer run -stop job >/dev/null
      grep '^line' out`,
    differs: {
      '0.2.0': {
        in: ['output'],
        conflicts: "0.3.0 prints the program's standard error to its own",
      },
    },
  },
  {
    name: 'find the watchdog of a run by its title',
    since: '0.2.0',
    notes: ['The process title of the [watchdog]'],
    sh: sh`${supervise}
      supervise "job$PORT1" -- sh -c 'touch started; exec sleep 120'
      titles() { ps -e -o args= | grep -oE "doozer run job$PORT1: (watchdog|second keeper)" | cut -d : -f 2; }
      eventually titles
      titles
      doozer run -stop "job$PORT1" >/dev/null`,
    differs: { '0.2.0': { in: ['output'], conflicts: '0.3.0 renamed the second keeper' } },
  },
  {
    name: 'supervise a server with a health check of its port',
    since: '0.2.0',
    notes: ['With `--port`, the health check'],
    sh: sh`${supervise}
      supervise -port $PORT1 job -- node -e 'net.createServer().listen(process.env.PORT1, "127.0.0.1", () => fs.writeFileSync("started", ""))'
      eventually doozer run job
      doozer run -stop job >/dev/null
      wait $run
      echo stopped`,
  },
];

export const supervisionRows: Row[] = rows.map((row) => ({ ...row, isSlow: true }));
