import { Component } from 'preact';
import { formatByteSize } from '../base/index.ts';
import type { FileCard } from '../server/api/web/page-types/index.ts';
import { DecodedValues, type ValueView } from './decoded-values.tsx';
import { decodeBody, decodeText, formatHex, formatJson } from './format.ts';
import { readPath } from './stored.ts';

export type BodyFormat = 'object' | 'text' | 'json' | 'hex';
export type File = NonNullable<FileCard['file']>;

type FormattedBody = {
  readonly bytes: Uint8Array;
  readonly text: string | null;
  readonly json: string | null;
  readonly hex: string;
};

/** The page is redrawn several times a second, so each body is formatted only once. */
const formatted = new WeakMap<File, FormattedBody>();

export function formatBody(file: File): FormattedBody {
  const cached = formatted.get(file);
  if (cached !== undefined) return cached;
  const bytes = decodeBody(file.body);
  const isTruncated = bytes.length < file.bytes;
  const text = decodeText(bytes, isTruncated);
  const result = {
    bytes,
    text,
    json: isTruncated ? null : formatJson(text),
    hex: formatHex(bytes),
  };
  formatted.set(file, result);
  return result;
}

type Forms = Readonly<Record<BodyFormat, string | null>>;

const maskedForms = new WeakMap<ValueView, Forms>();

/** Returns a body in each format, or `null` where that is impossible or would show a secret. */
function listForms(file: File, view: ValueView): Forms {
  if (view.kind === 'bytes') return { ...formatBody(file), object: null };
  const [text = ''] = view.texts;
  if (view.kind === 'object')
    return {
      ...(view.isMasked ? { text: null, json: null, hex: null } : formatBody(file)),
      object: text,
    };
  const forms = maskedForms.get(view) ?? { object: null, text, json: formatJson(text), hex: null };
  maskedForms.set(view, forms);
  return forms;
}

/** The start of a file is not enough to decode an object, or to rule out a Secret. */
const needsWholeBody = ({ body, bytes }: File): boolean =>
  body.length < bytes && /^k8s\0|apiVersion/.test(body);

type BodyProps = {
  readonly path: string;
  readonly file: File;
  readonly form: BodyFormat | null;
  readonly setForm: (form: BodyFormat) => void;
};

/** The result of the last read of the whole body. */
type BodyState = {
  readonly file: File | null;
  readonly bytes: Uint8Array | null;
  readonly error: string;
};

/** The value of the selected file. Use the path as its key. */
export class Body extends Component<BodyProps, BodyState> {
  override state: BodyState = { file: null, bytes: null, error: '' };
  isLoading = false;

  override componentDidMount(): void {
    void this.loadWholeBody();
  }

  override componentDidUpdate(): void {
    void this.loadWholeBody();
  }

  async loadWholeBody(): Promise<void> {
    const { file, path } = this.props;
    if (this.isLoading || this.state.file === file || !needsWholeBody(file)) return;
    this.isLoading = true;
    const result = await readPath(path).then(
      ({ version }) => ({ bytes: version.bytes, error: '' }),
      ({ message }) => ({ bytes: null, error: `Cannot read the file: ${message}` }),
    );
    this.setState({ file, ...result });
    this.isLoading = false;
  }

  renderForms(file: File, view: ValueView) {
    const { bytes } = formatBody(file);
    const forms = listForms(file, view);
    const { object, text, json } = forms;
    const plain = json?.includes('\n') === true ? 'json' : text !== null ? 'text' : 'hex';
    const { form } = this.props;
    const shownAs =
      form !== null && forms[form] !== null ? form : object !== null ? 'object' : plain;
    const button = (name: BodyFormat, label: string) => (
      <button
        type="button"
        aria-pressed={shownAs === name}
        disabled={forms[name] === null}
        onClick={() => this.props.setForm(name)}
      >
        {label}
      </button>
    );
    return (
      <>
        <div class="forms" role="group" aria-label="Show the body as">
          {object !== null && button('object', 'Object')}
          {button('text', 'Text')}
          {button('json', 'JSON')}
          {button('hex', 'Hex')}
          {shownAs !== 'object' && bytes.length < file.bytes && (
            <span class="dim">
              the first {formatByteSize(bytes.length)} of {formatByteSize(file.bytes)}
            </span>
          )}
        </div>
        <pre class={`body ${shownAs}`} tabIndex={0} role="group" aria-label="Body">
          {forms[shownAs]}
        </pre>
      </>
    );
  }

  render() {
    const { file: latest } = this.props;
    if (latest.bytes === 0) return <p class="dim">The body is empty.</p>;
    const { file, bytes } = needsWholeBody(latest)
      ? this.state
      : { file: latest, ...formatBody(latest) };
    if (file === null || bytes === null) return <p class="dim">{this.state.error || 'loading'}</p>;
    const show = (view: ValueView) => this.renderForms(file, view);
    return <DecodedValues path={this.props.path} versions={[bytes]} show={show} />;
  }
}
