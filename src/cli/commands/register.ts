import { status } from '../complaint.ts';
import { allGiven, lastGiven } from '../go-flags.ts';
import { complaining, instanceOf } from '../instance.ts';
import {
  advertiseFlag,
  checkFlag,
  idFlag,
  lengthFlag,
  metaFlag,
  portFlag,
  tagFlag,
} from '../shared-flags.ts';
import type { Verb } from '../verb.ts';

export const register: Verb = {
  name: 'register',
  args: ['service', 'address'],
  flags: [lengthFlag, checkFlag, advertiseFlag, idFlag, tagFlag, portFlag, metaFlag],
  summary: 'keep a service registered while it is well',
  help: `Registers what runs at <address>, HOST:PORT, as an instance of <service>, so that others find it by this name. A port
alone means this machine. It stays in the foreground, checks the service every two seconds, and says what changes on standard
error. It goes on while the cluster is away, and registers again when it is back.

  doozer register -check http:/health web 8080
  doozer register -tag blue -port metrics=9090 web 10.0.0.5:8080

After the third failed check in a row others no longer use it, unless none is better; the first success brings it back. A check
passes with a connection (tcp), or with a status of 200 to 399.

SIGTERM or Ctrl-C takes it out at once, with status 0. When this command dies, or its machine, the instance is gone after
-length.

In a container others reach the published port of its machine: -advertise HOST:PORT says so. A host name is looked up again at
each check.`,
  run: async (context, [service = '', address = '']) => {
    const { note, terminal } = context;
    // Imported lazily, like all networking code.
    const registrar = await import('../../agent/registration/index.ts');
    const plan = await complaining(async () => {
      const given = lastGiven(context.flags, 'advertise');
      const place = registrar.servicePlace(address, given !== null);
      const advertised = given === null ? place : registrar.advertisedPlace(given, place);
      const check = registrar.parseCheck(lastGiven(context.flags, 'check') ?? 'tcp');
      const instance = instanceOf(context, service, advertised, allGiven(context.flags, 'port'));
      return {
        service,
        place,
        advertised,
        check,
        instance,
        cluster: await context.connectOptions(),
      };
    });
    const stop = new AbortController();
    const untake = terminal.takeSignals(() => stop.abort());
    try {
      await complaining(() =>
        registrar.keepRegistered({ ...plan, note: (line) => note(`doozer: ${line}`) }, stop.signal),
      );
    } finally {
      untake();
    }
    return status.done;
  },
};
