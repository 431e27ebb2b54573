// Decodes Kubernetes objects, and hides secrets until the user reveals them.
import { Component, type ComponentChildren } from 'preact';
import { decodeUtf8, errorMessage } from '../base/index.ts';
import { isKubernetesSecret, maskVersions } from '../core/secrets/index.ts';
import { decodeExactly } from './text.ts';

/** One or two versions of a value, oldest first. `null` means that there is no file. */
type Versions = readonly (Uint8Array | null)[];

/** The real texts behind masked ones, which a diff compares, and the path by which they were masked. */
type Source = { readonly path: string; readonly texts: readonly string[] };

/** What the page may show of the versions. A missing version is an empty text. */
export type ValueView =
  | { readonly kind: 'bytes' }
  | {
      readonly kind: 'object';
      readonly texts: readonly string[];
      readonly isMasked: boolean;
      readonly source?: Source;
    }
  | { readonly kind: 'masked'; readonly texts: readonly string[]; readonly source: Source };

type Decoded = {
  readonly secret: 'kubernetes' | 'likely' | null;
  /** `null` while nothing may be shown. */
  readonly view: ValueView | null;
  readonly error?: string;
};

/** An API server writes JSON without spaces. Manifests that people wrote are shown as they are. */
const storedJson = /^\{"(?:apiVersion":"[^"]*",|kind":"\w+","apiVersion":)/;

const toLossyText = (bytes: Uint8Array | null): string => (bytes === null ? '' : decodeUtf8(bytes));

function detectEncoding(bytes: Uint8Array): 'protobuf' | 'json' | null {
  const head = decodeUtf8(bytes.subarray(0, 1024));
  return head.startsWith('k8s\0') ? 'protobuf' : storedJson.test(head) ? 'json' : null;
}

const areObjects = (versions: Versions): boolean =>
  versions.every((bytes) => bytes === null || detectEncoding(bytes) !== null);

function decodePlain(path: string, versions: Versions, isRevealed: boolean): Decoded {
  const bytesView = { kind: 'bytes' } as const;
  const texts = versions.map(toLossyText);
  if (texts.some(isKubernetesSecret))
    return { secret: 'kubernetes', view: isRevealed ? bytesView : null };
  const exactTexts = versions.map((bytes) => (bytes === null ? '' : decodeExactly(bytes)));
  const source = { path, texts: texts.map((text, i) => exactTexts[i] ?? text) };
  const masked = maskVersions(path, source.texts);
  if (masked === null) return { secret: null, view: bytesView };
  if (isRevealed) return { secret: 'likely', view: bytesView };
  return {
    secret: 'likely',
    view: exactTexts.includes(null) ? null : { kind: 'masked', texts: masked, source },
  };
}

async function decodeObjects(versions: Versions, isRevealed: boolean): Promise<Decoded> {
  const { decodeObject, formatObject, maskSecret } = await import(
    './on-demand/kubernetes-objects.ts'
  ).catch(() => {
    // A browser never retries a failed import.
    throw new Error('the decoder did not load; reload the page');
  });
  const objects = versions.map(
    (bytes) => bytes && decodeObject(bytes, detectEncoding(bytes) ?? 'json'),
  );
  const texts = objects.map((object) => (object === null ? '' : formatObject(object)));
  const show = (masked: string[] | null, source?: Source): ValueView =>
    masked === null || isRevealed
      ? { kind: 'object', texts, isMasked: false }
      : { kind: 'object', texts: masked, isMasked: true, ...(source && { source }) };
  if (!versions.map(toLossyText).some(isKubernetesSecret)) {
    // The key of an object is its name, which says nothing about its fields.
    const masked = maskVersions('/', texts);
    return { secret: masked && 'likely', view: show(masked, { path: '/', texts }) };
  }
  // Another kind of object has a Secret somewhere inside.
  if (objects.some((object) => object && object['kind'] !== 'Secret'))
    return { secret: 'kubernetes', view: isRevealed ? show(null) : null };
  const masked = objects.map((object, i) =>
    object === null ? '' : formatObject(maskSecret(object, objects[i - 1] ?? null)),
  );
  return { secret: 'kubernetes', view: show(masked) };
}

type DecodedValuesProps = {
  readonly path: string;
  readonly versions: Versions;
  readonly startsRevealed?: boolean | undefined;
  readonly show: (view: ValueView) => ComponentChildren;
};

const mountedValues = new Set<DecodedValues>();

export const hasRevealedValues = (): boolean =>
  mountedValues.values().some((values) => values.showsSecret);

/** Hides the secrets of every value and diff that the user has revealed. */
export function hideRevealedValues(): void {
  for (const values of mountedValues) values.hide();
}

export class DecodedValues extends Component<DecodedValuesProps> {
  #versions: Versions = [];
  #isRevealed = this.props.startsRevealed ?? false;
  /** `null` until the first objects are decoded. */
  #decoded: Decoded | null = null;
  #decodeCount = 0;

  override componentDidMount(): void {
    mountedValues.add(this);
  }

  override componentWillUnmount(): void {
    mountedValues.delete(this);
  }

  get showsSecret(): boolean {
    return this.#isRevealed && Boolean(this.#decoded?.secret);
  }

  hide(): void {
    if (this.#isRevealed) this.#toggle();
  }

  /** The previous object stays on the page meanwhile, so that a live update keeps the scroll position. */
  async #decode(): Promise<void> {
    const { path } = this.props;
    const [versions, isRevealed] = [this.#versions, this.#isRevealed];
    const count = ++this.#decodeCount;
    if (!areObjects(versions)) {
      this.#decoded = decodePlain(path, versions, isRevealed);
      return;
    }
    // A view of the bytes would show the new ones before they are checked.
    if (this.#decoded?.view?.kind === 'bytes') this.#decoded = null;
    const decoded = await decodeObjects(versions, isRevealed).catch((error): Decoded => {
      const plain = decodePlain(path, versions, isRevealed);
      // The message of a JSON error quotes the input.
      const reason = plain.view?.kind === 'bytes' ? `: ${errorMessage(error)}` : '';
      return { ...plain, error: `Cannot decode this Kubernetes object${reason}` };
    });
    if (count !== this.#decodeCount) return;
    this.#decoded = decoded;
    this.forceUpdate();
  }

  #toggle = () => {
    this.#isRevealed = !this.#isRevealed;
    void this.#decode();
    this.forceUpdate();
  };

  render() {
    const { show, versions } = this.props;
    if (versions[0] !== this.#versions[0] || versions[1] !== this.#versions[1]) {
      this.#versions = versions;
      void this.#decode();
    }
    if (this.#decoded === null) return <p class="dim">loading</p>;
    const { secret, view, error } = this.#decoded;
    const subject =
      secret === 'kubernetes' ? 'The data of a Kubernetes Secret is' : 'Likely secrets are';
    return (
      <>
        {secret !== null && (
          <p class="secret">
            <span>
              {subject} {this.#isRevealed ? 'visible' : 'hidden'}.
            </span>
            <button type="button" onClick={this.#toggle}>
              {this.#isRevealed ? 'Hide' : 'Reveal'}
            </button>
          </p>
        )}
        {error !== undefined && <p class="message">{error}</p>}
        {view !== null && show(view)}
      </>
    );
  }
}
