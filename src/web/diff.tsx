import { Component } from 'preact';
import { formatByteSize } from '../base/index.ts';
import { createLineMasker, type LineMasker } from '../core/secrets/index.ts';
import { DecodedValues, type ValueView } from './decoded-values.tsx';
import { compare, diffMsMax, limitRows, type Row, toRows } from './diff-rows.ts';
import { formatCount, formatNumber } from './format.ts';
import { isSameBody } from './stored.ts';
import { decodeExactly } from './text.ts';

/** Bounds on how much of a diff is displayed. */
const rowsMax = 600;
const partsMax = 60;
const unchangedCharactersMax = 240;
const changedCharactersMax = 2000;

/** Characters that would be invisible, or would change the direction of the surrounding text. */
const invisible = /[\r\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/g;

/** Shortens a long text in the middle, and makes invisible characters visible. */
function renderText(text: string, max: number) {
  const show = (part: string) =>
    part.replace(invisible, (character) =>
      character === '\r' ? '\u240d' : `<U+${character.charCodeAt(0).toString(16).toUpperCase()}>`,
    );
  if (text.length <= max + 40) return show(text);
  const gap = <i>[{formatCount(text.length - max, 'character')} not shown]</i>;
  return [show(text.slice(0, max / 2)), gap, show(text.slice(-max / 2))];
}

/** Renders a line. If it has a counterpart, the changed words are marked. */
function renderLine({ kind, text, other }: Row, ending: RegExp, untilMs: number) {
  const line = text.replace(ending, '');
  const leftMs = untilMs - performance.now();
  if (other === undefined || leftMs <= 0)
    return renderText(line, kind === 'same' ? unchangedCharactersMax : changedCharactersMax);
  const split = (each: string) => each.match(/[\p{L}\p{N}_]+|./gsu) ?? [];
  const [own, counterpart] = [split(line), split(other.replace(ending, ''))];
  const isAdded = kind === 'added';
  const changes = isAdded ? compare(counterpart, own, leftMs) : compare(own, counterpart, leftMs);
  const parts = changes.filter(({ added, removed }) => !(isAdded ? removed : added));
  if (parts.length > partsMax) return renderText(line, changedCharactersMax);
  return parts.map(({ value, added, removed }) =>
    added || removed ? (
      <mark>{renderText(value.join(''), changedCharactersMax)}</mark>
    ) : (
      renderText(value.join(''), unchangedCharactersMax)
    ),
  );
}

function renderTextDiff(before: string, after: string, mask: LineMasker | null = null) {
  const { hasGivenUp, rows } = toRows(before, after, mask);
  const count = (kind: Row['kind']) => rows.filter((row) => row.kind === kind).length;
  // Line endings are shown only where they may be the difference.
  const ending = /(?<!\r)\n/.test(before) || /(?<!\r)\n/.test(after) ? /\n$/ : /\r\n$/;
  const marksEnd = before !== '' && after !== '' && before.endsWith('\n') !== after.endsWith('\n');
  const untilMs = performance.now() + 2 * diffMsMax;
  const renderRow = (row: Row) => {
    const { kind, number, text } = row;
    if (kind === 'skipped')
      return <div class="skipped">{formatCount(number, 'unchanged line')}</div>;
    if (kind === 'omitted') return <div class="skipped">{formatCount(number, text)} not shown</div>;
    return (
      <div class={kind}>
        <span class="number" aria-hidden="true">
          {number}
        </span>
        <span class="sign">{kind === 'added' ? '+' : kind === 'removed' ? '-' : ''}</span>
        <span class="text">
          {renderLine(row, ending, untilMs)}
          {marksEnd && !text.endsWith('\n') && <i>[no newline at the end]</i>}
        </span>
      </div>
    );
  };
  return (
    <>
      {hasGivenUp && (
        <p class="message">
          The comparison took too long and gave up, so unchanged lines also appear as removed and
          added.
        </p>
      )}
      <div class="diff" tabIndex={0} role="group" aria-label="Differences">
        {limitRows(rows, rowsMax).map(renderRow)}
      </div>
      <p class="dim totals">
        {formatCount(count('added'), 'line')} added, {formatNumber(count('removed'))} removed
      </p>
    </>
  );
}

const describeBody = (bytes: Uint8Array | null, text: string | null): string =>
  bytes === null
    ? 'no file'
    : `${formatByteSize(bytes.length)} of ${text === null ? 'binary data' : 'text'}`;

function renderBodyDiff(before: Uint8Array | null, after: Uint8Array | null) {
  const [old = null, next = null] = [before, after].map((bytes) =>
    bytes === null ? '' : decodeExactly(bytes),
  );
  if (old === next && old === '') return <p class="dim">The file is empty.</p>;
  if (old !== null && next !== null) return renderTextDiff(old, next);
  return (
    <p>
      Before: {describeBody(before, old)}. After: {describeBody(after, next)}.
    </p>
  );
}

function renderDecodedDiff({ source, texts }: Exclude<ValueView, { kind: 'bytes' }>) {
  const [before = '', after = ''] = source?.texts ?? texts;
  if (before !== after)
    return renderTextDiff(before, after, source && createLineMasker(source.path, before, after));
  return (
    <p class="dim">
      Only the encoding, hidden text or <code>managedFields</code> differs.
    </p>
  );
}

type DiffProps = {
  readonly path: string;
  /** `null` means that there is no file. */
  readonly before: Uint8Array | null;
  readonly after: Uint8Array | null;
  readonly startsRevealed?: boolean;
};

/** Shows the difference between two bodies. */
export class Diff extends Component<DiffProps> {
  override shouldComponentUpdate({ before, after }: DiffProps): boolean {
    return before !== this.props.before || after !== this.props.after;
  }

  render() {
    const { path, before, after, startsRevealed } = this.props;
    if (isSameBody(before, after)) return <p class="dim">The contents are the same.</p>;
    const show = (view: ValueView) =>
      view.kind === 'bytes' ? renderBodyDiff(before, after) : renderDecodedDiff(view);
    return (
      <DecodedValues
        path={path}
        versions={[before, after]}
        startsRevealed={startsRevealed}
        show={show}
      />
    );
  }
}
