import { describe, expect, it } from 'vitest';
import { prng } from '../../src/base/index.ts';
import { AddressBook } from '../../src/client/address-book.ts';

const bookOf = (...given: string[]): AddressBook => new AddressBook(given, prng(1));
const sorted = (book: AddressBook): string[] => book.inOrder().sort();

describe('AddressBook', () => {
  it('keeps the configured addresses and only the latest member list', () => {
    const book = bookOf('given');
    book.learn(['a', 'b']);
    book.learn(['b', 'c']);
    expect(sorted(book)).toEqual(['b', 'c', 'given']);
  });

  it('treats the members listed by one node as additional hints', () => {
    const book = bookOf('given');
    book.learn(['new']);
    book.hear(['old']);
    expect(sorted(book)).toEqual(['given', 'new', 'old']);
    book.hear(['older']);
    expect(sorted(book)).toEqual(['given', 'new', 'older']);
    book.learn(['new']);
    expect(sorted(book)).toEqual(['given', 'new']);
  });

  it('ignores an empty member list', () => {
    const book = bookOf('given');
    book.learn(['a']);
    book.learn([]);
    expect(sorted(book)).toEqual(['a', 'given']);
  });

  it('drops an address of another cluster, unless it was configured', () => {
    const book = bookOf('given');
    book.learn(['a']);
    book.hear(['b']);
    for (const address of ['a', 'b', 'given']) book.forget(address);
    expect(book.inOrder()).toEqual(['given']);
  });

  it('orders addresses without failures first, then by oldest failure', () => {
    const book = bookOf('a', 'b', 'c');
    for (const address of ['a', 'c', 'a']) book.failed(address);
    expect(book.inOrder()).toEqual(['b', 'c', 'a']);
    book.worked('a');
    book.failed('b');
    expect(book.inOrder()).toEqual(['a', 'c', 'b']);
  });

  it('tries a preferred address first, unless its last attempt failed', () => {
    const book = new AddressBook(['a', 'b'], prng(1), ['near']);
    expect(book.inOrder()[0]).toBe('near');
    book.failed('near');
    expect(book.inOrder().at(-1)).toBe('near');
    book.worked('near');
    expect(book.inOrder()[0]).toBe('near');
  });
});
