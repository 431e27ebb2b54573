/** @import { Draft } from './drafts.js' */
/** @import { SyntaxCheck } from './syntax.js' */
/** @import { FileCard } from '../../messages.ts' */
import { RequestError, writeFile } from '../api.js';
import { Diff } from '../diff.js';
import { formatPath, formatRevision } from '../etcd-keys.js';
import { formatJson, formatSize } from '../format.js';
import { html } from '../html.js';
import { isSameBody, readPath, valueBytesMax } from '../stored.js';
import { describeEncoding, fromEditorText } from '../text.js';
import { Component, createRef } from '../vendor/preact.js';
import { confirmAction, notify } from './confirm.js';
import { drafts } from './drafts.js';
import { checkSyntax, renderSyntaxWarning, unchecked } from './syntax.js';
import { TextField } from './text-field.js';

/** The delay between the last key and the syntax check. */
const checkMs = 200;

/**
 * Edits a draft.
 * Props: `draft`, the live `card` of its file, and `onClose(isSaved)`.
 */
export class Editor extends Component {
  /** @type {{ current: TextField | null }} */
  field = createRef();
  state = { ...unchecked('Checking…'), problem: '' };
  encoding = describeEncoding(this.draft.original);
  timer = 0;
  isReviewing = false;

  /** @returns {Draft} */
  get draft() {
    return this.props.draft;
  }

  componentDidMount() {
    void this.check();
  }

  async check() {
    const { text } = this.draft;
    const result = await checkSyntax(this.draft);
    if (text === this.draft.text) this.setState(result);
  }

  componentWillUnmount() {
    clearTimeout(this.timer);
  }

  onInput = () => {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => void this.check(), checkMs);
    if (this.state.problem !== '') this.setState({ problem: '' });
  };

  /** @param {KeyboardEvent} event */
  onKey = (event) => {
    if (!(event.ctrlKey || event.metaKey) || !['Enter', 's'].includes(event.key)) return;
    event.preventDefault();
    void this.review();
  };

  format = () => {
    const { text } = this.draft;
    const formatted = formatJson(text);
    if (formatted === null) return;
    this.draft.text = formatted + (text.endsWith('\n') ? '\n' : '');
    this.field.current?.show();
    this.onInput();
  };

  /** @param {boolean} isSaved */
  close(isSaved) {
    drafts.delete(this.draft.path);
    this.props.onClose(isSaved);
  }

  discard = async () => {
    const isConfirmed =
      !this.draft.isChanged ||
      (await confirmAction({
        title: 'Discard your changes?',
        body: `Your changes to ${this.draft.path} have not been saved.`,
        action: 'Discard',
        isDestructive: true,
        run: async () => null,
      }));
    if (isConfirmed) this.close(false);
  };

  review = async () => {
    if (this.isReviewing) return;
    const { draft } = this;
    this.isReviewing = true;
    // The first check may wait for its parser, while the user goes on typing.
    await this.check();
    const check = await checkSyntax(draft);
    this.isReviewing = false;
    const bytes = fromEditorText(draft.text, draft.original);
    if (bytes.length > valueBytesMax) {
      const excess = formatSize(bytes.length - valueBytesMax);
      const problem = `The text is ${excess} over the limit of ${formatSize(valueBytesMax)} for a file.`;
      return this.setState({ problem });
    }
    if (isSameBody(bytes, draft.base.bytes))
      return this.setState({ problem: 'There are no changes to save.' });
    this.isReviewing = true;
    const isSaved = await this.confirmSave(bytes, check);
    this.isReviewing = false;
    if (isSaved) return this.close(true);
    this.setState({ problem: '' });
    this.field.current?.focus();
  };

  /** Shows the diff, and resolves with true if the file then has these bytes. @param {Uint8Array} bytes @param {SyntaxCheck} check */
  async confirmSave(bytes, check) {
    const { path, base, replaced } = this.draft;
    const { error } = check;
    const overwrites = replaced !== null && base.bytes !== null;
    let isSaved = false;
    await confirmAction({
      title: `${base.bytes === null ? 'Create' : 'Save'} ${formatPath(path)}`,
      body: html`
        ${renderSyntaxWarning(check)}
        ${overwrites && html`<p class="message">Your text replaces ${formatRevision(this.draft.path, base.revision)}, which was written while you were editing.</p>`}
        <${Diff} before=${base.bytes} after=${bytes} />
        ${base.lease !== 0 && html`<p class="dim">The file stays attached to its lease.</p>`}`,
      action: overwrites ? 'Overwrite' : error === null ? 'Save' : 'Save anyway',
      isDestructive: overwrites || error !== null,
      isWide: true,
      run: async () => {
        const notice = await this.save(bytes);
        isSaved = notice !== null;
        return notice;
      },
    });
    return isSaved;
  }

  /**
   * Returns the notice of success, or `null` after a conflict, which it records in the draft.
   * @param {Uint8Array} bytes
   */
  async save(bytes) {
    const { draft } = this;
    try {
      await this.verifyBase();
      const revision = await writeFile(draft.path, bytes, draft.base);
      return `Saved ${formatPath(draft.path)} at ${formatRevision(this.draft.path, revision)}.`;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (error.outcome === 'unknown') draft.isInDoubt = true;
      if (error.outcome !== 'conflict') throw error;
    }
    const { version } = await readPath(draft.path);
    // An earlier attempt whose response was lost ends here.
    if (isSameBody(version.bytes, bytes))
      return `${draft.path} already has your text, at ${formatRevision(this.draft.path, version.revision)}.`;
    draft.replaced ??= draft.base;
    draft.base = version;
    draft.isInDoubt = false;
    return null;
  }

  /** A draft can outlive its cluster, and a new cluster may use the same revision for other contents. */
  async verifyBase() {
    const { base, path } = this.draft;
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
      this.field.current?.focus();
    } catch (error) {
      notify(`Cannot read ${draft.path}: ${/** @type {Error} */ (error).message}`, 'bad');
    }
  };

  renderConflict() {
    const { base, replaced } = this.draft;
    if (replaced === null) return null;
    const verb = replaced.bytes === null ? 'created' : 'changed';
    const what =
      base.bytes === null
        ? 'The file was deleted while you were editing. Saving creates it again.'
        : `The file was ${verb} at ${formatRevision(this.draft.path, base.revision)}${base.by === null ? '' : ` by ${base.by}`}. Copy what you need from that change, and review again.`;
    return html`
      <div class="conflict">
        <p class="message" role="alert"><b>Conflict: your text is kept below, and is not saved.</b> ${what}</p>
        ${base.bytes !== null && html`<${Diff} before=${replaced.bytes} after=${base.bytes} />`}
      </div>
    `;
  }

  render() {
    const { base, isInDoubt, path, replaced } = this.draft;
    const start = replaced ?? base;
    const { language, error, summary, problem } = this.state;
    /** @type {FileCard | null} */
    const card = this.props.card;
    const isOutdated =
      card !== null &&
      card.revision >= base.revision &&
      (card.file?.changed ?? 0) !== base.revision;
    return html`
      <div class="editor" onKeyDown=${this.onKey}>
        ${this.renderConflict()}
        ${isInDoubt && html`<p class="message">The outcome of your last save is unknown. It is safe to save again.</p>`}
        <label for="editor" class="dim">${start.bytes === null ? 'New file' : `Editing ${formatRevision(this.draft.path, start.revision)}`}<span class="sr"> of ${path}</span>. ${this.encoding}</label>
        <${TextField} ref=${this.field} draft=${this.draft} error=${error} onInput=${this.onInput} />
        <p id="editor-check" class=${error === null ? 'dim' : 'message'}>${summary}</p>
        <p class="message" role="status">${isOutdated && html`The file was ${card.file === null ? 'deleted' : 'changed'} since you opened it. <button type="button" onClick=${this.showOtherChange}>Show the change</button>`}</p>
        <p class="message bad" role="alert">${problem}</p>
        <div class="buttons">
          <button type="button" class="primary" aria-keyshortcuts="Control+Enter" onClick=${this.review}>Review changes</button>
          ${language === 'JSON' && html`<button type="button" disabled=${error !== null} onClick=${this.format}>Format</button>`}
          <button type="button" onClick=${this.discard}>Cancel</button>
        </div>
      </div>
    `;
  }
}
