// Options that several commands have. A command in which one means something else declares its own.
import { Option } from 'commander';
import {
  collect,
  parseDurationValue,
  parseLeaseOption,
  parseMessage,
  parseRevisionOption,
} from './value-parsers.ts';

export const adminOption = new Option(
  '--admin <addr>',
  "the gateway's admin address, for /services, /metrics, /livez, and /readyz, which returns 200 once the services are loaded (default 127.0.0.1:8047; a free port if that is in use)",
);

export const advertiseOption = new Option(
  '--advertise <host>',
  'the address at which clients reach the instance, HOST or HOST:PORT (default its own address)',
);

export const atOption = new Option(
  '--at <when>',
  'a time, such as "2026-12-01 10:00", a revision, or etcd:REVISION (default the latest state)',
);

export const backupKeyOption = new Option(
  '--backup-key <file>',
  'the key that encrypts the backup',
);

export const graceOption = new Option(
  '--grace <duration>',
  'how long the program has to exit before it is killed (default a third of --length)',
).argParser(parseDurationValue);

export const idOption = new Option(
  '--id <name>',
  'the id of the instance within its service (default derived from the address)',
);

export const leaseOption = new Option(
  '--lease <id>',
  'attach the file to this lease, so that it is deleted when the lease ends; the ID of an expiry gives it that expiry',
).argParser(parseLeaseOption);

export const lengthOption = new Option(
  '--length <duration>',
  'how long the lease lasts without a keep-alive (default 15s)',
).argParser(parseDurationValue);

export const memberTimeoutOption = new Option(
  '-t, --timeout <duration>',
  'give up waiting after this time, such as 300ms or 1m30s (default 15s)',
).argParser(parseDurationValue);

export const messageOption = new Option(
  '-m, --message <text>',
  'the reason for the change, which "doozer undo" and the web view show',
).argParser(parseMessage);

export const metaOption = new Option(
  '--meta <name=text>',
  'a property of the instance, such as zone=a; may be repeated',
)
  .argParser(collect)
  .default([]);

export const portOption = new Option(
  '--port <name=port>',
  'an additional named port, such as metrics=9090; may be repeated',
)
  .argParser(collect)
  .default([]);

export const prefixOption = new Option(
  '--prefix',
  'select every file whose path starts with the argument; end it with a slash for one directory',
);

export const revisionOption = new Option(
  '-r, --revision <rev>',
  'the revision to start from (default -1, the current one)',
).argParser(parseRevisionOption);

export const tagOption = new Option('--tag <tag>', 'an instance tag, such as blue; may be repeated')
  .argParser(collect)
  .default([]);

export const timeoutOption = new Option(
  '-t, --timeout <duration>',
  'give up waiting after this time, such as 300ms or 1m30s (default 0, no limit)',
).argParser(parseDurationValue);

// biome-ignore format: one option per line.
export const checkOptions = [
  new Option('--check <check>', 'the readiness check: tcp, http:/path, https:/path, cmd:COMMAND or none (default tcp)'),
  new Option('--check-host <name>', "the Host header and TLS server name of HTTP checks (default the instance's address)"),
  new Option('--check-header <header>', "a header for HTTP checks, as 'NAME: VALUE', or @FILE with one on each line; may be repeated").argParser(collect).default([]),
  new Option('--check-interval <duration>', 'the delay between readiness checks (default 2s, and 1s after a failure)'),
  new Option('--check-timeout <duration>', 'how long a readiness check may take (default 2s)'),
  new Option('--check-failures <count>', 'the consecutive failures after which the instance is failing (default 3)'),
  new Option('--check-successes <count>', 'the consecutive successes after which the instance is passing (default 1)'),
];

// biome-ignore format: one option per line.
export const aliveOptions = [
  new Option('--alive <check>', 'the liveness check; the program is restarted when it fails'),
  new Option('--alive-interval <duration>', 'the delay between liveness checks (default 2s, and 1s after a failure)'),
  new Option('--alive-timeout <duration>', 'how long a liveness check may take (default 2s)'),
  new Option('--alive-failures <count>', 'the consecutive failures after which the program is restarted (default 3)'),
];

export const fallbackBackupOption = new Option(
  '--backup <store>',
  "the backup to read if the history is too short (default the node's own)",
);
