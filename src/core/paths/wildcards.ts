// Matches the wildcard part of a glob. The matcher reads the pattern once and tracks, as a bit set,
// every position in the text that the pattern so far can reach. Backtracking would take exponential
// time on patterns like `*a*a*a*b`, and patterns come from clients.

const slash = 0x2f;
const star = 0x2a;
const questionMark = 0x3f;

/**
 * Bit sets over the positions of one text, 32 per word. All patterns share one instance, so a glob
 * needs no tables of its own and a path is indexed once however many globs test it.
 */
class MatchPositions {
  #text = '';
  #wordCount = 0;
  /**
   * One row per ASCII code, with the positions of that character. The row for `?` has every
   * position except slashes.
   */
  #positionsByCharacter = new Int32Array(0);
  /** The reachable positions. Only the words from `#lowWordIndex` to `#highWordIndex` count. */
  #reachableBits = new Int32Array(0);
  #lowWordIndex = 0;
  #highWordIndex = 0;

  /** Makes `from` the only reachable position in `text`. */
  resetTo(text: string, from: number): void {
    if (text !== this.#text) this.#indexCharacters(text);
    this.#lowWordIndex = from >>> 5;
    this.#highWordIndex = this.#lowWordIndex;
    this.#reachableBits[this.#lowWordIndex] = 1 << (from & 31);
  }

  isReachable(position: number): boolean {
    const word = position >>> 5;
    if (word < this.#lowWordIndex || word > this.#highWordIndex) return false;
    return ((this.#reachableBits[word] as number) & (1 << (position & 31))) !== 0;
  }

  /** The lowest reachable position. */
  get firstReachable(): number {
    const bits = this.#reachableBits[this.#lowWordIndex] as number;
    return 32 * this.#lowWordIndex + 31 - Math.clz32(bits & -bits);
  }

  /**
   * Consumes a literal character or `?`, and may drop positions after `last`. Returns false if no
   * position remains.
   */
  consumeCharacter(code: number, last: number): boolean {
    const rows = this.#positionsByCharacter;
    const reached = this.#reachableBits;
    const row = code * this.#wordCount;
    const lastWord = last >>> 5;
    let low = this.#lowWordIndex;
    let high = Math.min(this.#highWordIndex, lastWord);
    let carry = 0;
    for (let word = low; word <= high; word++) {
      const taken = (reached[word] as number) & (rows[row + word] as number);
      reached[word] = (taken << 1) | carry;
      carry = taken >>> 31;
    }
    if (carry !== 0 && high < lastWord) reached[++high] = carry;
    while (low <= high && reached[low] === 0) low++;
    while (low < high && reached[high] === 0) high--;
    this.#lowWordIndex = low;
    this.#highWordIndex = high;
    return low <= high;
  }

  /**
   * Consumes `*`. The carry of a binary addition extends each reachable position to the end of its
   * path segment.
   */
  consumeStar(last: number): void {
    const rows = this.#positionsByCharacter;
    const reached = this.#reachableBits;
    const row = questionMark * this.#wordCount;
    const lastWord = last >>> 5;
    const high = this.#highWordIndex;
    let carry = 0;
    let word = this.#lowWordIndex;
    for (; word <= lastWord && (word <= high || carry !== 0); word++) {
      const before = word <= high ? (reached[word] as number) : 0;
      const inName = rows[row + word] as number;
      const starts = before & inName;
      const sum = (starts + inName + carry) | 0;
      reached[word] = (sum ^ inName) | before;
      carry = (starts | (inName & ~sum)) >>> 31;
    }
    this.#highWordIndex = word - 1;
  }

  /** Consumes `**`, which makes every position from the first onwards reachable. */
  consumeDoubleStar(last: number): void {
    const reached = this.#reachableBits;
    const high = last >>> 5;
    reached[this.#lowWordIndex] = -1 << (this.firstReachable & 31);
    for (let word = this.#lowWordIndex + 1; word <= high; word++) reached[word] = -1;
    this.#highWordIndex = high;
  }

  #indexCharacters(text: string): void {
    const words = (text.length >>> 5) + 1;
    if (words > this.#reachableBits.length) {
      this.#positionsByCharacter = new Int32Array(128 * words);
      this.#reachableBits = new Int32Array(words);
    } else this.#positionsByCharacter.fill(0, 0, 128 * words);
    const rows = this.#positionsByCharacter;
    for (let i = 0; i < text.length; i++) {
      const at = (text.charCodeAt(i) & 127) * words + (i >>> 5);
      rows[at] = (rows[at] as number) | (1 << (i & 31));
    }
    for (let word = 0; word < words; word++) {
      const inText = word < words - 1 ? -1 : ~(-1 << (text.length & 31));
      rows[questionMark * words + word] = inText & ~(rows[slash * words + word] as number);
    }
    this.#text = text;
    this.#wordCount = words;
  }
}

const positions = new MatchPositions();

/** A pattern of ASCII characters, `?`, `*` and `**`, to be matched against ASCII text. */
export class WildcardPattern {
  readonly #pattern: string;
  /** The length of the shortest match. */
  readonly #matchLengthMin: number;

  constructor(pattern: string) {
    // Longer runs of stars mean the same as two.
    this.#pattern = pattern.includes('***') ? pattern.replace(/\*{3,}/g, '**') : pattern;
    let length = 0;
    for (let i = 0; i < pattern.length; i++) if (pattern.charCodeAt(i) !== star) length++;
    this.#matchLengthMin = length;
  }

  /** Returns true if the pattern matches exactly `text[from, upto)`. */
  matches(text: string, from: number, upto: number): boolean {
    const pattern = this.#pattern;
    if (pattern === '**') return true;
    if (pattern === '*') {
      const at = text.indexOf('/', from);
      return at === -1 || at >= upto;
    }
    // A later position would leave too few characters for the rest of the pattern.
    let last = upto - this.#matchLengthMin;
    if (last < from) return false;
    positions.resetTo(text, from);
    for (let i = 0; i < pattern.length; i++) {
      const code = pattern.charCodeAt(i);
      if (code !== star) {
        if (!positions.consumeCharacter(code, ++last)) return false;
      } else if (pattern.startsWith('*', i + 1)) {
        positions.consumeDoubleStar(last);
        i++;
      } else positions.consumeStar(last);
    }
    return positions.isReachable(upto);
  }

  /** Returns true if a match could start with all of `text` from position `from` on. */
  mayStartWith(text: string, from: number): boolean {
    const pattern = this.#pattern;
    const end = text.length;
    if (pattern.startsWith('**')) return true;
    positions.resetTo(text, from);
    for (let i = 0; i < pattern.length && !positions.isReachable(end); i++) {
      const code = pattern.charCodeAt(i);
      if (code !== star) {
        if (!positions.consumeCharacter(code, end)) return false;
      } else if (pattern.startsWith('*', i + 1)) return true;
      else positions.consumeStar(end);
    }
    return positions.isReachable(end);
  }

  /** An upper bound on the steps of `matches` for a text of this length. */
  matchCost(length: number): number {
    const slack = length - this.#matchLengthMin;
    if (slack < 0 || this.#pattern === '**') return 0;
    return length + this.#pattern.length * ((slack >>> 5) + 4);
  }
}
