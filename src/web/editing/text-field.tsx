import { Component, createRef } from 'preact';
import { formatNumber } from '../format.ts';
import type { Draft } from './drafts.ts';

/** A browser lays out a whole text area after each key, so a longer text is edited in parts. */
const partLinesMax = 3000;
const partCharactersMax = 100_000;

/**
 * Splits a text between lines, or within a line that is too long. The newline between two parts
 * belongs to neither.
 */
function splitIntoParts(text: string) {
  const parts = [];
  for (let start = 0, line = 1; ; ) {
    const chunk = text.slice(start, start + partCharactersMax).replace(/[\ud800-\udbff]$/, '');
    const lines = chunk.split('\n', partLinesMax + 1);
    if (lines.length <= partLinesMax && start + partCharactersMax >= text.length)
      return [...parts, { start, end: text.length, line }];
    const whole = lines.slice(0, -1);
    const end = start + (whole.length === 0 ? chunk : whole.join('\n')).length;
    parts.push({ start, end, line });
    start = whole.length === 0 ? end : end + 1;
    line += whole.length;
  }
}

const countLines = (text: string) => text.split('\n').length;

/** Renders the line numbers, and marks the one that `error` names. */
function renderLineNumbers(first: number, count: number, error: string | null) {
  const numbers = Array.from({ length: count }, (_, i) => `${first + i}\n`);
  const at = Number(/line (\d+) column \d+/.exec(error ?? '')?.[1]) - first;
  if (numbers[at] === undefined) return numbers.join('');
  return [
    numbers.slice(0, at).join(''),
    <mark>{numbers[at]}</mark>,
    numbers.slice(at + 1).join(''),
  ];
}

type TextFieldProps = {
  readonly draft: Draft;
  readonly error: string | null;
  readonly onInput: () => void;
};

/** The text area of a draft. It is uncontrolled, so that live updates never touch it. */
export class TextField extends Component<TextFieldProps> {
  field = createRef<HTMLTextAreaElement>();
  search = createRef<HTMLInputElement>();
  gutter = createRef<HTMLDivElement>();
  override state = { index: 0, count: 1, line: 1, lineCount: 1, isNotFound: false };
  /** The range of the draft's text that is in the text area. */
  start = 0;
  end = 0;

  override componentDidMount() {
    const { draft } = this.props;
    this.show(0);
    if (draft.wantsFocus) this.focus();
    draft.wantsFocus = false;
  }

  onScroll = () => {
    this.gutter.current?.style.setProperty('translate', `0 -${this.field.current?.scrollTop}px`);
  };

  focus() {
    this.field.current?.focus();
  }

  /** Shows the part that contains `offset`, and selects `length` characters there. */
  show(offset = 0, length = 0) {
    const { text } = this.props.draft;
    const parts = splitIntoParts(text);
    const index = parts.findLastIndex(({ start }) => start <= offset);
    const [part, field] = [parts[index], this.field.current];
    if (part === undefined || field === null) return;
    [this.start, this.end] = [part.start, part.end];
    field.value = text.slice(part.start, part.end);
    field.setSelectionRange(offset - part.start, offset - part.start + length);
    field.scrollTop = 0;
    this.setState({
      index,
      count: parts.length,
      line: part.line,
      lineCount: countLines(field.value),
      isNotFound: false,
    });
  }

  turn(step: number) {
    const parts = splitIntoParts(this.props.draft.text);
    const index = Math.max(0, Math.min(parts.length - 1, this.state.index + step));
    this.show(parts[index]?.start);
    this.focus();
  }

  onInput = () => {
    const { draft, onInput } = this.props;
    const { value = '', selectionEnd = 0 } = this.field.current ?? {};
    draft.text = draft.text.slice(0, this.start) + value + draft.text.slice(this.end);
    this.end = this.start + value.length;
    this.setState({ lineCount: countLines(value) });
    // After a large paste.
    if (splitIntoParts(value).length > 2) this.show(this.start + selectionEnd);
    onInput();
  };

  /** While a match is selected, Enter finds the next one instead of replacing it. */
  onTextKey = (event: KeyboardEvent) => {
    const { value = '', selectionStart, selectionEnd } = this.field.current ?? {};
    if (value.slice(selectionStart, selectionEnd) === this.search.current?.value)
      this.onFindKey(event);
  };

  /** Selects the next match after the caret, in any part. */
  onFindKey = (event: KeyboardEvent) => {
    const value = this.search.current?.value ?? '';
    if (event.key !== 'Enter' || event.ctrlKey || event.metaKey || value === '') return;
    event.preventDefault();
    const { text } = this.props.draft;
    const next = text.indexOf(value, this.start + (this.field.current?.selectionEnd ?? 0));
    const offset = next === -1 ? text.indexOf(value) : next;
    if (offset === -1) return this.setState({ isNotFound: true });
    // Focusing scrolls to the caret, but not to a selection.
    this.show(offset);
    this.focus();
    this.field.current?.setSelectionRange(offset - this.start, offset - this.start + value.length);
  };

  render() {
    const { index, count, line, lineCount, isNotFound } = this.state;
    const { error } = this.props;
    return (
      <>
        {count > 1 && (
          <div class="buttons parts">
            <span role="status">
              <b>
                Part {index + 1} of {count}
              </b>
              , from line {formatNumber(line)}
              {isNotFound && '. No match'}
            </span>
            <button type="button" disabled={index === 0} onClick={() => this.turn(-1)}>
              Previous
            </button>
            <button type="button" disabled={index === count - 1} onClick={() => this.turn(1)}>
              Next
            </button>
            <input
              type="search"
              ref={this.search}
              aria-label="Find in all parts"
              placeholder="Find in all parts"
              onKeyDown={this.onFindKey}
            />
          </div>
        )}
        <div key="text" class="numbered">
          <div
            class="gutter"
            aria-hidden="true"
            style={{ width: `${String(line + lineCount).length + 3}ch` }}
          >
            <div ref={this.gutter}>{renderLineNumbers(line, lineCount, error)}</div>
          </div>
          <textarea
            id="editor"
            ref={this.field}
            wrap="off"
            spellcheck={false}
            autocomplete="off"
            autocapitalize="off"
            aria-invalid={error !== null}
            aria-describedby="editor-check"
            onInput={this.onInput}
            onKeyDown={this.onTextKey}
            onScroll={this.onScroll}
          />
        </div>
      </>
    );
  }
}
