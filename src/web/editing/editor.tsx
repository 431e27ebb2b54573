import { Component, createRef } from 'preact';
import { errorMessage, formatByteSize, isExpiry, limits } from '../../base/index.ts';
import type { FileCard } from '../../server/api/web/page-types/index.ts';
import { RequestError, writeFile } from '../api.ts';
import type { Objection } from '../client/programs.ts';
import { Diff } from '../diff.tsx';
import { formatPath, formatRevision } from '../etcd-keys.ts';
import { formatJson } from '../format.ts';
import type { CodeEditor } from '../on-demand/code-editor.ts';
import { canWrite } from '../session.ts';
import { isSameBody, readPath, type Version } from '../stored.ts';
import {
  describeControlCharacter,
  describeEncoding,
  findJsonError,
  fromEditorText,
} from '../text.ts';
import { renderObjection } from './ask-programs.tsx';
import { confirmCheckedSave, type Saved, toSaved } from './checked-save.tsx';
import { confirmAction, notify } from './confirm.tsx';
import { type Draft, drafts, storeDrafts } from './drafts.ts';
import { checkSyntax, renderSyntaxWarning, type SyntaxCheck, unchecked } from './syntax.tsx';
import { TextField } from './text-field.tsx';

/** The delay between the last key and the syntax check. */
const checkMs = 200;
/** A file that the account may not read looks like a deleted one. */
const lostPermission = 'You no longer have permission to change this file.';

const expiredNotice = 'The file has expired or was deleted while you were editing.';

const hasExpired = ({ base, replaced }: Draft): boolean =>
  base.bytes === null && isExpiry(replaced?.lease ?? 0);

type EditorProps = {
  readonly draft: Draft;
  /** The current state of the draft's file. */
  readonly card: FileCard | null;
  readonly onClose: () => void;
};
type EditorState = {
  readonly check: SyntaxCheck;
  /** False for JSON with comments, too. */
  readonly isFormattable: boolean;
  readonly problem: string;
  /** Stays until the next review, so that the user can read it while correcting the text. */
  readonly objection: Objection | null;
};

export class Editor extends Component<EditorProps, EditorState> {
  editor = createRef<CodeEditor>();
  override state: EditorState = {
    check: unchecked('Checking…'),
    isFormattable: false,
    problem: '',
    objection: null,
  };
  encoding = describeEncoding(this.draft.original);
  timer = 0;
  isReviewing = false;

  get draft(): Draft {
    return this.props.draft;
  }

  override componentDidMount(): void {
    void this.check();
  }

  async check(): Promise<void> {
    const { text } = this.draft;
    const check = await checkSyntax(this.draft);
    if (text === this.draft.text)
      this.setState({
        check,
        isFormattable: check.language === 'JSON' && findJsonError(text) === null,
      });
  }

  override componentWillUnmount(): void {
    clearTimeout(this.timer);
    storeDrafts();
  }

  onInput = () => {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      storeDrafts();
      void this.check();
    }, checkMs);
    if (this.state.problem !== '') this.setState({ problem: '' });
  };

  onKey = (event: KeyboardEvent) => {
    if (!(event.ctrlKey || event.metaKey) || !['Enter', 's'].includes(event.key)) return;
    event.preventDefault();
    void this.review();
  };

  format = () => {
    const { text } = this.draft;
    const formatted = formatJson(text);
    if (formatted === null) return;
    this.editor.current?.setText(formatted + (text.endsWith('\n') ? '\n' : ''));
  };

  close(): void {
    drafts.delete(this.draft.path);
    this.props.onClose();
  }

  discard = async () => {
    const isConfirmed =
      !this.draft.isChanged ||
      (await confirmAction({
        title: 'Discard your changes?',
        body: `Your changes to ${this.draft.path} have not been saved.`,
        action: 'Discard',
        isDestructive: true,
        isLocal: true,
        run: async () => null,
      }));
    if (isConfirmed) this.close();
  };

  review = async () => {
    if (this.isReviewing) return;
    const { draft } = this;
    this.isReviewing = true;
    // The first check may wait for its parser, while the user goes on typing.
    await this.check();
    const check = await checkSyntax(draft, true);
    this.isReviewing = false;
    const bytes = fromEditorText(draft.text, draft.original);
    if (bytes.length > limits.valueBytesMax) {
      const excess = formatByteSize(bytes.length - limits.valueBytesMax);
      const problem = `The text is ${excess} over the limit of ${formatByteSize(limits.valueBytesMax)} for a file.`;
      return this.setState({ problem });
    }
    if (isSameBody(bytes, draft.base.bytes))
      return this.setState({ problem: 'There are no changes to save.' });
    this.isReviewing = true;
    const { isSaved, objection } = await this.confirmSave(bytes, check);
    this.isReviewing = false;
    if (isSaved) return this.close();
    this.setState({ problem: '', objection });
    this.editor.current?.focus();
  };

  /** Shows the diff, and resolves with `isSaved` if the file then has these bytes. */
  confirmSave(bytes: Uint8Array<ArrayBuffer>, check: SyntaxCheck) {
    const { path, base, replaced } = this.draft;
    const { error } = check;
    const binaryWarning = describeControlCharacter(this.draft.text);
    const losesExpiry = hasExpired(this.draft);
    const isDoubtful = error !== null || binaryWarning !== null;
    const overwrites = replaced !== null && base.bytes !== null;
    return confirmCheckedSave({
      path,
      bytes,
      title: `${base.bytes === null ? 'Create' : 'Save'} ${formatPath(path)}`,
      body: (
        <>
          {renderSyntaxWarning(check)}
          {binaryWarning !== null && <p class="message">{binaryWarning}</p>}
          {overwrites && (
            <p class="message">
              Your text replaces {formatRevision(this.draft.path, base.revision)}, which was written
              while you were editing.
            </p>
          )}
          {losesExpiry && (
            <p class="message">{expiredNotice} If you create it again, it will never expire.</p>
          )}
          <Diff path={path} before={base.bytes} after={bytes} startsRevealed />
          {base.lease !== 0 && this.props.card?.file !== null && (
            <p class="dim">
              {isExpiry(base.lease)
                ? 'The file keeps its expiry.'
                : 'The file stays attached to its lease.'}
            </p>
          )}
        </>
      ),
      action: losesExpiry
        ? 'Create as permanent'
        : overwrites
          ? 'Overwrite'
          : isDoubtful
            ? 'Save anyway'
            : 'Save',
      isDestructive: losesExpiry || overwrites || isDoubtful,
      isWide: true,
      write: () => this.save(bytes, base),
    });
  }

  /**
   * Returns `null` after a conflict, which it records in the draft.
   * @param base The version whose diff the user has seen. The draft's base may have moved since.
   */
  async save(bytes: Uint8Array, base: Version): Promise<Saved | null> {
    const { draft } = this;
    try {
      await this.verifyBase(base);
      return toSaved(draft.path, await writeFile(draft.path, bytes, base));
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (error.outcome === 'unknown') draft.isInDoubt = true;
      if (error.outcome !== 'conflict') throw error;
    }
    const { version } = await readPath(draft.path);
    // An earlier attempt whose response was lost ends here.
    if (isSameBody(version.bytes, bytes)) {
      const { revision } = version;
      const notice = `${draft.path} already has your text, at ${formatRevision(draft.path, revision)}.`;
      return { revision, notice };
    }
    draft.replaced ??= draft.base;
    draft.base = version;
    draft.isInDoubt = false;
    return null;
  }

  /** A draft can outlive its cluster, and a new cluster may use the same revision for other contents. */
  async verifyBase(base: Version): Promise<void> {
    const { path } = this.draft;
    const { version } = await readPath(path);
    if (version.revision === base.revision && !isSameBody(version.bytes, base.bytes))
      throw new RequestError('conflict', `${path} was changed in the meantime`);
  }

  showOtherChange = async () => {
    const { draft } = this;
    try {
      const { version } = await readPath(draft.path);
      if (version.revision === draft.base.revision) return;
      draft.replaced ??= draft.base;
      draft.base = version;
      this.setState({ problem: '' });
      this.editor.current?.focus();
    } catch (error) {
      notify(`Cannot read ${draft.path}: ${errorMessage(error)}`, 'bad');
    }
  };

  renderConflict() {
    const { base, path, replaced } = this.draft;
    if (replaced === null) return null;
    const verb = replaced.bytes === null ? 'created' : 'changed';
    const missing = hasExpired(this.draft)
      ? `${expiredNotice} Saving creates it again, without a TTL.`
      : 'The file was deleted while you were editing. Saving creates it again.';
    const what =
      base.bytes === null
        ? canWrite(path)
          ? missing
          : lostPermission
        : `The file was ${verb} at ${formatRevision(this.draft.path, base.revision)}${base.by === null ? '' : ` by ${base.by}`}. Copy what you need from that change, and review again.`;
    return (
      <div class="conflict">
        <p class="message" role="alert">
          <b>Conflict: your text is kept below, and is not saved.</b> {what}
        </p>
        {base.bytes !== null && <Diff path={path} before={replaced.bytes} after={base.bytes} />}
      </div>
    );
  }

  render() {
    const { base, isInDoubt, path, replaced } = this.draft;
    const start = replaced ?? base;
    const { check, isFormattable, objection, problem } = this.state;
    const { language, error, summary } = check;
    const { card } = this.props;
    const gone = isExpiry(base.lease) ? 'has expired or was deleted' : 'was deleted';
    const isOutdated =
      card !== null &&
      card.revision >= base.revision &&
      (card.file?.changed ?? 0) !== base.revision;
    return (
      <div class="editor" onKeyDown={this.onKey}>
        {this.renderConflict()}
        {isInDoubt && (
          <p class="message">The outcome of your last save is unknown. It is safe to save again.</p>
        )}
        <p class="dim">
          {start.bytes === null ? 'New file' : `Editing ${formatRevision(path, start.revision)}`}.{' '}
          {this.encoding}
        </p>
        <TextField editor={this.editor} draft={this.draft} check={check} onInput={this.onInput} />
        <p id="editor-check" class={error === null ? 'dim' : 'message'}>
          {summary}
        </p>
        <p class="message" role="status">
          {!canWrite(path) && replaced === null && lostPermission}
          {isOutdated && canWrite(path) && (
            <>
              The file {card.file === null ? gone : 'was changed'} since you opened it.{' '}
              <button type="button" onClick={this.showOtherChange}>
                Show the change
              </button>
            </>
          )}
        </p>
        <p class="message bad" role="alert">
          {problem}
        </p>
        {objection !== null && renderObjection(objection)}
        <div class="buttons">
          <button
            type="button"
            class="primary"
            aria-keyshortcuts="Control+Enter"
            onClick={this.review}
          >
            Review changes
          </button>
          {language === 'JSON' && (
            <button type="button" disabled={!isFormattable} onClick={this.format}>
              Format
            </button>
          )}
          <button type="button" onClick={this.discard}>
            Cancel
          </button>
        </div>
      </div>
    );
  }
}
