import { describeEvent } from '../../../sim/checkers/tree/describe.ts';
import { must } from '../../../src/base/index.ts';
import { compileGlob, path } from '../../../src/core/paths/index.ts';
import { type ApplyResult, fileAt } from '../../../src/core/tree/index.ts';
import { History, WatchHub } from '../../../src/core/watch/index.ts';
import { type Directive, describeScenarios } from '../../support/datadriven.ts';
import { Driver } from '../tree/driver.ts';

describeScenarios(new URL('../../scenarios/watch/', import.meta.url), () => {
  const driver = new Driver();
  let history = new History({
    revisionsMax: 1000,
    bytesMax: 1e9,
    eventRetentionSweeps: 0,
    eventBytesMax: 1e9,
  });
  history.resetTo(driver.state);
  let hub = new WatchHub(history, setImmediate);
  const cancels = new Map<string, () => void>();
  const heard: string[] = [];

  const publish = ({ state, events }: ApplyResult): string => {
    history.push(state, events);
    hub.publish(events);
    return [...events.map(describeEvent), ...heard.splice(0)].join('\n');
  };
  const argument = ({ words }: Directive, i: number): string =>
    must(words[i], 'an argument is missing');
  const parseWatch = (d: Directive) => ({
    name: argument(d, 0),
    glob: must(compileGlob(argument(d, 1)), 'not a glob'),
    from: Number(d.args.get('from')),
  });

  return {
    // hist N [sweeps=M]: resets the history to keep N revisions, and events for M more sweeps
    hist: (d) => {
      history = new History({
        revisionsMax: Number(argument(d, 0)),
        bytesMax: 1e9,
        eventRetentionSweeps: Number(d.args.get('sweeps') ?? 0),
        eventBytesMax: 1e9,
      });
      history.resetTo(driver.state);
      hub = new WatchHub(history, setImmediate);
      return '';
    },
    // set PATH [BODY]
    set: (d) => publish(driver.set(argument(d, 0), d.words[1] ?? 'x')),
    // del PATH
    del: (d) => publish(driver.delete(argument(d, 0))),
    // nop
    nop: () => publish(driver.command({ kind: 'nop' })),
    // found [/PATH]...: bootstraps with these files, as one change with an event for each
    found: (d) => publish(driver.found(Object.fromEntries(d.words.map((at) => [at, 'x'])))),
    // watch NAME GLOB from=N
    watch: (d) => {
      const { name, glob, from } = parseWatch(d);
      const before = hub.watcherCount;
      const cancel = hub.watch(glob, from, {
        onEvent: (event) => heard.push(`${name} gets ${describeEvent(event)}`),
        onCompacted: (oldest) => heard.push(`${name} compacted oldest=${oldest}`),
      });
      cancels.set(name, cancel);
      return [...heard.splice(0), ...(hub.watcherCount > before ? ['watching'] : [])].join('\n');
    },
    // cancel NAME
    cancel: (d) => {
      must(cancels.get(argument(d, 0)), 'there is no watch with that name')();
      return `${hub.watcherCount} left`;
    },
    // read PATH at=N
    read: (d) => {
      const [at, view] = [path(argument(d, 0)), history.viewAt(Number(d.args.get('at')))];
      if (typeof view === 'string') return view;
      const file = fileAt(view, at);
      return file === null ? 'missing' : `changed=${file.changed}`;
    },
    // sweep
    sweep: () => {
      history.sweep();
      return `oldest=${history.oldestRevision}`;
    },
    // install revisions=N: installs a snapshot that is N revisions ahead
    install: (d) => {
      for (let n = Number(d.args.get('revisions')); n > 0; n--) driver.set('/elsewhere');
      history.resetTo(driver.state);
      hub.onHistoryReset();
      return heard.splice(0).join('\n');
    },
  };
});
