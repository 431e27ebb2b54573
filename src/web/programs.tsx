// The programs that follow a file as their configuration, and the revision that each uses.
import { Component } from 'preact';
import { errorMessage, limits } from '../base/index.ts';
import type { ProgramGroup, ProgramReport } from './client/program-report.ts';
import { formatRevision } from './etcd-keys.ts';
import { formatCount, formatNumber, formatTime } from './format.ts';
import { loadOperations } from './load-operations.ts';
import { session } from './session.ts';

/**
 * Each check connects to every node. The first waits until the user stays on the file, and the delay
 * doubles with each further change, so that a busy file causes only a few.
 */
const firstDelayMs = 300;

/** A save of this page. `offered` has the programs that checked it, or is `null` if that failed. */
type OwnSave = {
  readonly cluster: string;
  readonly path: string;
  readonly revision: number;
  readonly offered: ProgramReport | null;
};

let lastSave: OwnSave | null = null;

/** Makes the file's page report who has confirmed a save. */
export function expectConfirmation(
  path: string,
  revision: number,
  offered: ProgramReport | null,
): void {
  lastSave = { cluster: session.cluster, path, revision, offered };
}

export const renderLines = (lines: readonly string[]) =>
  lines.length > 0 && (
    <ul class="lines">
      {lines.map((line) => (
        <li>{line}</li>
      ))}
    </ul>
  );

type Result = {
  /** The revision that the programs were asked about. */
  readonly revision: number;
  readonly time: Date;
  /** The report, or why there is none. */
  readonly report: ProgramReport | string;
  /** The programs that checked a save, and were not found after it. */
  readonly gone: ProgramReport['programs'];
};

/** A check that found no program is worth its space only after a save, and if it missed a node. */
const isWorthShowing = ({ gone, report }: Result, save: OwnSave | null): boolean =>
  typeof report === 'string' ||
  report.programs.length + gone.length > 0 ||
  (save !== null && report.unchecked.length > 0);

function summarise(path: string, { gone, revision }: Result, report: ProgramReport): string {
  const noun = report.unchecked.length === 0 ? 'program' : 'known program';
  const total = report.programs.length + gone.length;
  if (total === 0) return `No ${noun} follows this file.`;
  const users = report.programs.filter(({ verdict }) => verdict === 'accepts');
  const later = users.some((user) => user.revision > revision) ? ' or a later one' : '';
  const subject = formatRevision(path, revision).replace(/^./, (first) => first.toUpperCase());
  return `${subject}${later} is in use by ${formatNumber(users.length)} of ${formatCount(total, noun)}.`;
}

function describeGroup(path: string, { revision, verdict }: ProgramGroup): string {
  const used = formatRevision(path, revision);
  if (verdict === 'silent') return `no response in time, last reported ${used}`;
  return verdict === 'accepts' ? used : `still at ${used}, and rejects the stored value`;
}

function renderGroup(path: string, group: ProgramGroup) {
  const { count, label, problems } = group;
  return (
    <li>
      {label}
      {count > 1 && ` (${formatCount(count, 'program')})`}
      {group.path !== path && `, following ${group.path}`}: {describeGroup(path, group)}
      {renderLines(problems)}
    </li>
  );
}

function renderReport(path: string, result: Result, report: ProgramReport) {
  const { groups, objection, programs, unchecked, unread } = report;
  const { gone } = result;
  const goneListed = gone.slice(0, limits.webProgramGroups);
  const listedCount = groups.reduce((sum, { count }) => sum + count, goneListed.length);
  const unlistedCount = programs.length + gone.length - listedCount;
  const isRejected = programs.some(({ verdict }) => verdict === 'rejects');
  const isUnanimous = objection === null && gone.length + unchecked.length + unread.length === 0;
  return (
    <div class={isUnanimous ? '' : `message${isRejected ? ' bad' : ''}`}>
      <b>{summarise(path, result, report)}</b>
      <ul class="lines">
        {groups.map((group) => renderGroup(path, group))}
        {goneListed.map(({ label }) => (
          <li>{label}: no longer found, so it has not confirmed the save</li>
        ))}
        {unlistedCount > 0 && <li>and {formatNumber(unlistedCount)} more</li>}
        {[...unread, ...unchecked].map((line) => (
          <li>{line}</li>
        ))}
      </ul>
    </div>
  );
}

type PanelProps = {
  readonly path: string;
  readonly revision: number;
  readonly save: OwnSave | null;
};
type PanelState = { readonly result: Result | null; readonly isChecking: boolean };

class Panel extends Component<PanelProps, PanelState> {
  override state: PanelState = { result: null, isChecking: false };
  unmounted = new AbortController();
  timer: number | null = null;
  delayMs = firstDelayMs;
  /** Stays true, so that the button does not vanish under the user. */
  isShown = (this.props.save?.offered?.programs.length ?? 0) > 0;

  override componentDidMount(): void {
    if (this.isShown) void this.check();
    else this.schedule();
  }

  override componentDidUpdate(): void {
    const { isChecking, result } = this.state;
    if (this.isShown && !isChecking && result !== null && result.revision < this.props.revision)
      this.schedule();
  }

  override componentWillUnmount(): void {
    this.unmounted.abort();
    clearTimeout(this.timer ?? 0);
    if (lastSave === this.props.save) lastSave = null;
  }

  schedule(): void {
    if (this.timer !== null) return;
    this.timer = setTimeout(() => void this.check(), this.delayMs);
    this.delayMs *= 2;
  }

  check = async () => {
    if (this.state.isChecking) return;
    clearTimeout(this.timer ?? 0);
    const { path, revision, save } = this.props;
    const expected = this.state.result === null ? (save?.offered?.programs ?? []) : [];
    this.setState({ isChecking: true });
    const report = await loadOperations()
      .then(({ readProgramReport }) => readProgramReport(path, revision))
      .catch(errorMessage);
    if (this.unmounted.signal.aborted) return;
    const ids = new Set(typeof report === 'string' ? [] : report.programs.map(({ id }) => id));
    const gone = expected.filter(({ id }) => !ids.has(id));
    const result = { revision, time: new Date(), report, gone };
    this.isShown ||= isWorthShowing(result, save);
    this.timer = null;
    this.setState({ result, isChecking: false });
  };

  renderResult() {
    const { path, revision } = this.props;
    const { result } = this.state;
    if (result === null) return <p class="dim">Waiting for the programs to confirm…</p>;
    const { report } = result;
    if (typeof report === 'string')
      return <p class="message">Cannot determine which programs use this file: {report}</p>;
    if (result.revision < revision)
      return <p class="dim">The file has changed since its programs were asked.</p>;
    return renderReport(path, result, report);
  }

  render() {
    if (!this.isShown) return null;
    const { isChecking, result } = this.state;
    return (
      <section class="programs" aria-label="Programs that follow this file">
        <div role="status">{this.renderResult()}</div>
        {result !== null && (
          <p class="buttons">
            <span class="dim">Asked at {formatTime(result.time)}</span>
            <button type="button" aria-disabled={isChecking} onClick={this.check}>
              Check again
            </button>
          </p>
        )}
      </section>
    );
  }
}

/** @param revision The displayed version of the file, which may not include the page's own save yet. */
export function renderPrograms(path: string, revision: number) {
  const { cluster } = session;
  const save = lastSave?.path === path && lastSave.cluster === cluster ? lastSave : null;
  const saved = save?.revision ?? 0;
  return (
    <Panel
      key={`${cluster} ${path} ${saved}`}
      path={path}
      revision={Math.max(revision, saved)}
      save={save}
    />
  );
}
