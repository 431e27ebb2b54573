import { describe, expect, it } from 'vitest';
import { createPrng } from '../../src/base/index.ts';
import { AddressBook } from '../../src/client/transport/address-book.ts';

const createBook = (...given: string[]): AddressBook => new AddressBook(given, createPrng(1));
const sorted = (book: AddressBook): string[] => book.listBestFirst().sort();

describe('AddressBook', () => {
  it('keeps the configured addresses and only the latest member list', () => {
    const book = createBook('given');
    book.setMembers(['a', 'b']);
    book.setMembers(['b', 'c']);
    expect(sorted(book)).toEqual(['b', 'c', 'given']);
  });

  it('treats the members listed by one node as additional hints', () => {
    const book = createBook('given');
    book.setMembers(['new']);
    book.setHints(['old']);
    expect(sorted(book)).toEqual(['given', 'new', 'old']);
    book.setHints(['older']);
    expect(sorted(book)).toEqual(['given', 'new', 'older']);
    book.setMembers(['new']);
    expect(sorted(book)).toEqual(['given', 'new']);
  });

  it('ignores an empty member list', () => {
    const book = createBook('given');
    book.setMembers(['a']);
    book.setMembers([]);
    expect(sorted(book)).toEqual(['a', 'given']);
  });

  it('drops an address of another cluster, unless it was configured', () => {
    const book = createBook('given');
    book.setMembers(['a']);
    book.setHints(['b']);
    for (const address of ['a', 'b', 'given']) book.forget(address);
    expect(book.listBestFirst()).toEqual(['given']);
  });

  it('orders addresses without failures first, then by oldest failure', () => {
    const book = createBook('a', 'b', 'c');
    for (const address of ['a', 'c', 'a']) book.recordFailure(address);
    expect(book.listBestFirst()).toEqual(['b', 'c', 'a']);
    book.recordSuccess('a');
    book.recordFailure('b');
    expect(book.listBestFirst()).toEqual(['a', 'c', 'b']);
  });

  it('tries a preferred address first, unless its last attempt failed', () => {
    const book = new AddressBook(['a', 'b'], createPrng(1), ['near']);
    expect(book.listBestFirst()[0]).toBe('near');
    book.recordFailure('near');
    expect(book.listBestFirst().at(-1)).toBe('near');
    book.recordSuccess('near');
    expect(book.listBestFirst()[0]).toBe('near');
  });
});
