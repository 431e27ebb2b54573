import type { Command } from 'commander';
import {
  advertiseOption,
  aliveOptions,
  checkOptions,
  idOption,
  metaOption,
  tagOption,
} from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { collect, parseDurationValue } from '../value-parsers.ts';

export function addRunCommand(program: Command, act: Act): void {
  const run = program
    .command('run [name] [program...]')
    .usage('[options] [name] [-- program [args]]')
    .summary('supervise a program')
    .description(`Supervises a program under a name:

  doozer run --local web -- node server.js           on this machine only, without a cluster
  doozer run --port 8080 web -- node server.js       also registers it as the service "web"
  doozer run --one --port 8080 shop -- node shop.js   on several machines: one runs the program, and the others stand by

The program is restarted whenever it exits, even with status 0. The first restart is immediate. Later ones back off up to
30 s, and the backoff resets once the program has been healthy for 10 s. Leftover processes are terminated before a
restart. Only exit status 78, which means a configuration error, stops the restarts.

  doozer run web               shows the state, uptime, last exit, recent output and suggested next step
  doozer run                   lists this user's runs on this machine
  doozer run --logs -f web     prints the recent output, and then new output
  doozer run --signal HUP web  sends a signal to the main process
  doozer run --restart web     restarts the program gracefully; with a cluster, on all machines, one at a time
  doozer run --stop web        stops the program and its supervisor
  doozer run --forget web      removes a stopped run from the list, with its output
  doozer run --unit ...        prints a systemd unit instead of starting the program; --unit-secrets prints its secrets

Ctrl-C and SIGTERM also stop the run. The main process gets --stop-signal (TERM) first, and the other processes get SIGTERM
once it has exited. All get SIGKILL after --grace, or at a second Ctrl-C. SIGUSR1, SIGUSR2, SIGWINCH and SIGHUP are forwarded
to the main process. Closing the terminal does not stop the run. A supervisor and a watchdog monitor each other, so
kill -9 of either one does not affect the program.

Readiness and liveness are checked separately:

  doozer run --local --port 8080 --check http:/health --alive http:/livez web -- node server.js

--check decides whether the program gets requests. It never causes a restart, so that a database outage does not restart
every web server. --alive detects a hang: the program is restarted after three consecutive failures. Failures count from
the first success, or once --start has elapsed. A program without a port can use --watchdog 30s instead, and touch the file
$DOOZER_ALIVE at least that often. Either check can also be a command, as in --check 'cmd:pg_isready -q'. --check-host and
--check-header apply to both.

With a cluster, the program is registered as by "doozer register", with --advertise, --tag, --meta, and --port NAME=PORT for
additional ports. It starts even if the cluster is unreachable. Clients are notified one second before it is stopped, and
requests through a gateway have --drain to finish.

With --one, the program runs under the lock /run/NAME/lock, and its environment contains DOOZER_LOCK_TOKEN, DOOZER_LOCK_PATH
and DOOZER_URI, as with "doozer lock". If its machine dies, another one starts it after --length (15s). If the cluster does
not respond, the program gets SIGTERM when a third of the lease is left, and SIGKILL when a tenth is left. If it is
unhealthy for a minute, or for --start, another machine takes over. Loading its data does not count. If a machine is
suspended, two instances may run for a while, so guard their writes with the token (see "doozer help lock").

The program inherits the environment. NODE_OPTIONS would also apply to the supervisor, so pass it with --env:

  doozer run --local --env NODE_OPTIONS=--inspect web -- node server.js

With --env-from, the files below a directory in the cluster become environment variables, also with --local:

  doozer run --port 8080 --env-from /config/web web -- node server.js

/config/web/PORT becomes PORT, and /config/web/DB/HOST becomes DB__HOST, as in "doozer export --format env". The program
starts once they have been read, and restarts after each burst of changes. If the cluster is unreachable or a value is not
text, it keeps its previous variables. Variables such as PATH, LD_PRELOAD and NODE_OPTIONS need --env-allow. After exit
status 78, the run waits for the next change. Instances restart one at a time. If one does not become healthy, the rest keep
their variables until you correct the value.

A kept directory moves between machines with the program, through a store (a directory or s3://BUCKET/PREFIX):

  doozer run --local --keep /srv/shop=s3://bucket/shop shop -- node shop.js

The directory is loaded before the program starts, unless this machine has the latest data. It is saved every minute and
after a stop. With --one, you can use your own commands instead: --save CMD and --load CMD. If the final save keeps failing,
--stop exits with 1, and the standbys wait for the changes, at most for --unsaved-wait. If every way to continue would
discard data, the run prints the choices, and "doozer run --choose CHOICE NAME" selects one. A machine whose --keep or --save
differs from that of the last start refuses to stand by, so change these options first where the program ran last.

The program has no terminal, and its standard input is empty. Its standard output and standard error are printed
separately, and the most recent output is kept in a file.

"doozer run NAME" exits with status 0 if the program is running, here or with --one on another machine. The status is 1 if it
is not, if its saves fail or are inconsistent, if a choice is needed, or if this machine's supervisor is gone. With --json it
prints {"name", "record", "program", "keepers", "stopped", "isDiskFull", "kept", "folder", "host", "lines", "others",
"problem"}, or {"name", "others", "problem"} for a run that exists only on other machines.
--logs prints {"name", "text"} for each part of the output, --signal {"name", "signal", "pid"}, and --forget
{"name", "forgotten"}.`)
    .option(
      '--length <duration>',
      'how long the lease lasts without a keep-alive (default 10s; 15s with --one)',
      parseDurationValue,
    )
    .option(
      '--grace <duration>',
      'how long the program has to exit before it is killed (default 10s)',
      parseDurationValue,
    )
    .option('--backup-key <file>', 'the key that encrypts the store of --keep or --from')
    .option('--start <duration>', 'how long the program may take to start (default 5m)')
    .option(
      '--watchdog <duration>',
      'restart the program if it does not touch the file $DOOZER_ALIVE within this time',
    )
    .addOption(advertiseOption)
    .addOption(idOption)
    .addOption(tagOption)
    .option(
      '--port <name=port>',
      "the program's main port, such as 8080, or a named one, such as metrics=9090; may be repeated",
      collect,
      [],
    )
    .addOption(metaOption)
    .option('--local', 'supervise the program on this machine only, without a cluster')
    .option(
      '--one',
      'run the program on only one of the machines that run this command, with the others on standby',
    )
    .option('--stop', 'stop the program without restarting it')
    .option('--restart', 'stop the program and start it again')
    .option('--logs', "print the program's recent output")
    .option('-f, --follow', 'with --logs, also print new output until the run stops')
    .option(
      '--signal <name>',
      "send a signal, such as HUP, to the program's main process on this machine",
    )
    .option('--forget', 'delete the state and the output of a stopped run')
    .option(
      '--env <name=value>',
      'set an environment variable for the program, but not for the supervisor; overrides --env-from, and may be repeated',
      collect,
      [],
    )
    .option(
      '--env-from <path>',
      'pass the files below this directory in the cluster as environment variables, and restart the program when they change; may be repeated',
      collect,
      [],
    )
    .option(
      '--env-allow <name>',
      'let --env-from set a protected variable, such as NODE_OPTIONS; may be repeated',
      collect,
      [],
    )
    .option('--unit', 'print a systemd unit that runs this command at boot')
    .option(
      '--unit-secrets',
      'print the secrets that --unit omits, for the file /etc/doozer/run/NAME.env',
    )
    .option(
      '--stop-signal <name>',
      'the signal that asks the main process to exit, such as INT or QUIT (default TERM)',
    )
    .option(
      '--drain <duration>',
      'how long a stop or restart waits for the requests that gateways have in flight (default 15s)',
    )
    .option(
      '--stop-time <duration>',
      'how long a stop may take, including retries of the final save (default 90s)',
    )
    .option(
      '--keep <dir=store>',
      'a data directory that follows the program between machines, and the store that it is saved to; may be repeated',
      collect,
      [],
    )
    .option(
      '--from <dir=store>',
      'start an additional instance with a copy of the data that --keep has saved; its changes are not saved',
      collect,
      [],
    )
    .option(
      '--exclude <path>',
      'a file or directory inside the --keep directory that is not saved; may be repeated',
      collect,
      [],
    )
    .option(
      '--choose <choice>',
      'if the run is waiting for a decision, which data to use for its --keep directory: consistent, newest, local or store',
    )
    .option(
      '--unsaved-wait <duration>',
      'with --one, how long to wait for a machine that could not save its changes, before starting without them (default: until a choice is made)',
    )
    .option(
      '--before-save <command>',
      'a command that prepares the --keep directory for copying while the program runs; without it, the program is paused briefly',
    )
    .option(
      '--save <command>',
      'instead of --keep, a command that saves the data every minute and after a stop',
    )
    .option(
      '--load <command>',
      'a command that loads the data saved by --save if another machine ran the program last; needs --one',
    )
    .option(
      '--state <folder>',
      'the directory for the state of runs on this machine (default ~/.local/state/doozer)',
    )
    .action(act(async () => (await import('./run.ts')).run));
  for (const option of [...checkOptions, ...aliveOptions]) run.addOption(option);
}
