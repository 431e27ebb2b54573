// Fuzzes the parsers for user input: URIs, addresses, durations, schedules, flags and configuration files.
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { ensure, ensureEqual, unlessRejected } from '../check.mjs';
import { load } from '../load.mjs';
import { mutateBytes, textGenerator } from '../mutate.mjs';

const { parseDuration, parseLongDuration } = await load('base/index');
const { parseAnyDuration } = await load('cli/kit/arguments/durations');
const { parseTime } = await load('cli/kit/times/parse-time');
const { TimeError } = await load('cli/kit/times/time-error');
const { parseConfigFile } = await load('cli/node-settings/config-file');
const { readCommandLine, toCommanderWords } = await load('cli/kit/arguments/command-line');
const { toDialect } = await load('cli/kit/arguments/other-tools');
const { createProgram } = await load('cli/doozer/program');
const { findScheduleError, parseCron } = await load('client/connect/cron');
const { parseAddress, parseListenAddress } = await load('client/discovery/address');
const { parseUri, uriWithAddress } = await load('client/discovery/uri');
const { parseIp, formatIp } = await load('core/services/index');
const { parseEtcdConfig } = await load('cli/doozer-etcd/config-file');
const { parseAuthority } = await load('io/tls/index');
const { createAuthority, issueNodeCertificate, parseRevocationList } = await load('io/x509/index');
const { readRestoredMembers } = await load('protocol/etcd/index');

const authority = createAuthority('fuzz');

/** From `openssl ca -gencrl`, with two entries. */
const revocationList = Buffer.from(
  'MIHpMIGQMAoGCCqGSM49BAMCMBwxGjAYBgNVBAMMEWRvb3plciB0ZXN0IGFsb25lFw0yNjEyMjcwNjMyMDlaFw0y' +
    'NjEyMjgwNjMyMDlaMEYwIQIQAQAAAAAAAAAAAAAAAAAAABcNMjUwMTAxMDAwMDAwWjAhAhABAAAAAAAAAAAAAAAA' +
    'AAABFw0yNTAxMDEwMDAwMDBaMAoGCCqGSM49BAMCA0gAMEUCIFmHac0sD4H+mGxBU6XjrjzchxoMc9UI0PnDOmgr' +
    'HDQCAiEAgzF2tPahjjsdO3XeyaYy9SX46nZORI1PqUKTegRw8jo=',
  'base64',
);
/** From `etcdutl snapshot restore`, with one member. */
const restoredLog = Buffer.from(
  'BAAAAAAAAIQIBBAAAAAAACAAAAAAAAAACAEQu4HH/AUaFgjN0pGL0riBz44BELKY6vGUg4b8zQEOAAAAAAAAgggF' +
    'EJS7x+0OGgQIABAAAAB0AAAAAAAAhAgCEMLukpULGmoIARABGAEiYggAEAAYzdKRi9K4gc+OASJReyJpZCI6MTAy' +
    'NzY2NTc3NDM5MzI5NzU0MzcsInBlZXJVUkxzIjpbImh0dHA6Ly9sb2NhbGhvc3Q6MjM4MCJdLCJuYW1lIjoiZGVm' +
    'YXVsdCJ9AAAAABkAAAAAAACHCAMQm5jWwwgaDwgBEM3SkYvSuIHPjgEYAQAAAAAAAAAdAAAAAAAAgwgFEI2eru8N' +
    'GhMIARABGg0IzdKRi9K4gc+OASgAAAAAAAAAAAAAAAA=',
  'base64',
);

const addresses = [
  '10.0.0.1:8046',
  'node.example',
  '[fd00::1]:1',
  '::1',
  ':80',
  '[fe80::1%eth0]:0',
];
const program = createProgram();
const dialect = toDialect(program);

export const parsers = [
  {
    name: 'uri',
    weight: 2,
    generate: textGenerator(
      [
        'doozer:?ca=10.0.0.1:8046&ca=%5B::1%5D&cn=main;sk=s+e%26&prefer=near',
        'doozers:?ca=node&tlsca=ca.pem&tlscert=c.pem&tlskey=k.pem',
        'a:1, b,[::1]:2',
        'https://a:1/, https://b',
      ],
      [...'&;=%+?,', 'ca=', 'cn=', 'sk=', 'tlsca=', 'doozer:?', ...addresses],
    ),
    run(text) {
      const uri = parseUri(text);
      if (uri.kind === 'invalid') return false;
      const { addresses: moved, tls } = parseUri(uriWithAddress(text, 'other:1'));
      ensureEqual([moved, tls], [['other:1'], uri.tls], 'uriAt must change only the address');
      return true;
    },
  },
  {
    name: 'address',
    generate: textGenerator(addresses, [...':[]%.@', '65536']),
    run(text) {
      const results = [parseAddress, parseListenAddress].map((parse) => {
        const address = parse(text);
        if (address !== null)
          ensureEqual(parse(address), address, 'normalising an address twice must not change it');
        return address;
      });
      if (results[0] !== null)
        ensure(
          URL.canParse(`ws://${results[0]}`),
          'an accepted address must form a valid WebSocket URL',
        );
      return results[0] !== null;
    },
  },
  {
    name: 'cron',
    generate: textGenerator(
      ['0 3 * * *', '*/10 0 1-5/2 L,15W JAN-MAR +MON#1', 'cron(0/15 3 ? * 6L *)', '@daily'],
      [...' *?,-/#+LW0137', 'SUN', 'FEB', '2040'],
    ),
    run(text) {
      if (findScheduleError(text, 'Europe/Berlin') !== null) return false;
      const afterMs = Date.UTC(2030, 2, 31);
      const dueMs = parseCron(text, 'Europe/Berlin')(afterMs);
      ensure(dueMs > afterMs, 'an accepted expression must have a later time');
      return true;
    },
  },
  {
    name: 'ip',
    generate: textGenerator(
      ['10.0.0.1', 'fd00::1', '::ffff:10.0.0.1', '1:0:0:4:0:0:0:8'],
      [':', '::', '.', '0', ':0', '255', '256', 'ffff'],
    ),
    run(text) {
      const bytes = parseIp(text);
      // Unlike `parseIp`, `net.isIP` also accepts an IPv6 zone id (`%eth0`).
      ensureEqual(
        bytes !== null,
        isIP(text) > 0 && !text.includes('%'),
        'parseIp must agree with net.isIP',
      );
      if (bytes === null) return false;
      ensureEqual(parseIp(formatIp(bytes)), bytes, 'round trip');
      return true;
    },
  },
  {
    name: 'duration',
    generate: textGenerator(
      ['300ms', '1.5h', '-1m30s', '0', '2w1.5d12h', '7d', '.5\u00b5s'],
      [...'wdhms.+-019', 'ns', 'us'],
    ),
    run(text) {
      const [duration, span] = [parseDuration(text), parseLongDuration(text)];
      ensure(duration === null || Number.isFinite(duration), 'a duration must be finite');
      ensure(
        span === null || (Number.isFinite(span) && span >= 0),
        'a time span must be finite and not negative',
      );
      if (span !== null && !/[wd]/.test(text))
        ensureEqual(span, duration, 'the time span and duration parsers must agree');
      const any = parseAnyDuration(text);
      if ((duration ?? span) !== null)
        ensure(any === (duration ?? span), 'an option must accept both forms');
      return any !== null;
    },
  },
  {
    name: 'time',
    generate: textGenerator(
      [
        'Thu Dec 24 05:29:12 PM CET 2026',
        '2026-12-24T17:29:12.123456+01:00[Europe/Berlin]',
        'jeu. 24 d\u00e9c. 2026 17:29:12 +0100',
        'last friday at 17:00 IST',
        '1 year, 2 months ago',
        '24/12/2026',
        '@1766570000.5',
      ],
      [...' :/.+-019', '0000', '9999', 'yesterday', 'ago', 'pm', 'utc', 'mar'],
    ),
    run(text) {
      try {
        const { unixMs } = parseTime(text, Date.UTC(2026, 11, 29));
        ensure(Number.isFinite(unixMs), 'a time must be finite');
        return true;
      } catch (error) {
        if (error instanceof TimeError) return false;
        throw error;
      }
    },
  },
  {
    name: 'flags',
    generate: textGenerator(
      [
        '-a x --lease=5 -json=false set /a -1',
        'lock web -help -a=b -- sh -c x',
        'config -wait 1 set /a b -- -c',
      ],
      [' ', '-', '--', '=', ' -a ', ' -json', ' x', ' -timeot'],
    ),
    run(line) {
      // Limit the number of arguments, because real command lines are short.
      const words = line.split(' ', 2000);
      const parsed = readCommandLine(program, words, dialect);
      // Only a command without subcommands reaches commander with its arguments.
      if (parsed.problem !== null || parsed.command.commands.length > 0) return false;
      const again = readCommandLine(program, toCommanderWords(parsed, dialect), dialect);
      ensure(again.command === parsed.command && again.problem === null, 'the same command');
      const listValues = ({ given }) =>
        given.filter(([, value]) => !/^(?:true|false)$/.test(value));
      ensureEqual(listValues(again), listValues(parsed), 'round trip');
      return true;
    },
  },
  {
    name: 'etcd-config-file',
    generate: textGenerator(
      ['name: a\nlog-outputs: [stderr]\npeer-transport-security: &x\n  auto-tls: true\n'],
      ['\n', ': ', '- ', '[', '{', '*x', '<<', '~'],
    ),
    run: (text) =>
      unlessRejected(['CliError'], () => parseEtcdConfig(text.slice(0, 4096), 'file')) !== null,
  },
  {
    name: 'restored-log',
    generate: (random) => mutateBytes(Uint8Array.from(restoredLog), random),
    run: (bytes) =>
      unlessRejected(['SnapshotFileError'], () => readRestoredMembers(bytes)) !== null,
  },
  {
    name: 'authority',
    generate: textGenerator(
      [authority.cert + authority.key],
      ['\n', '\\n', ' ', '-----', '-----BEGIN ', 'A', '/', '='],
    ),
    run(text) {
      const parsed = parseAuthority(text, Date.now());
      if (parsed.kind === 'invalid') {
        ensure(!/[\w+/]{20}/.test(parsed.reason), 'a reason must not quote the text');
        return false;
      }
      const validity = { notBefore: new Date(), notAfter: new Date() };
      const { cert } = issueNodeCertificate(parsed.authority, ['localhost'], validity);
      ensure(
        new X509Certificate(cert).verify(parsed.authority.certificate.publicKey),
        'an accepted authority must issue valid certificates',
      );
      return true;
    },
  },
  {
    // Its caller reports any exception, so only time and memory matter.
    name: 'revocation-list',
    generate: (random) => mutateBytes(Uint8Array.from(revocationList), random),
    run(bytes) {
      try {
        parseRevocationList(bytes);
        return true;
      } catch {
        return false;
      }
    },
  },
  {
    name: 'config-file',
    generate: textGenerator(
      ['cluster: prod\nseed:\n  - a\n  - &x b\njoin: [*x]\n', '{"web": false, "seed": ["a", 1]}'],
      ['\n', ': ', '- ', '? ', '[', '{', '"', '!', '&x ', '*x', '|', '#', '---'],
    ),
    run(text) {
      const results = ['yaml', 'json'].map((format) =>
        parseConfigFile(text.slice(0, 4096), format),
      );
      const lineCount = text.split('\n').length;
      for (const { line } of results.flatMap((result) => result.entries ?? [result]))
        ensure(line >= 1 && line <= lineCount, 'a line number must be in the file');
      return results.some(({ kind }) => kind === 'entries');
    },
  },
];
