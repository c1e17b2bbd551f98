/** The TypeScript blocks of a page. Each is compiled as a module of its own, and runs in a process of its own. */
import { type Block, blocksIn } from './markdown.js';

export interface Snippet extends Block {
  /** A name for its file, without an extension. */
  readonly name: string;
}

/** A URL, a value from the environment, or the default address of a database client can lead to a server that no check has started. */
export const OUTSIDE = /\b(?!topic:|persistent:)[a-z+]+:\/\/(?!127\.0\.0\.1:\$\{)|process\.(?:env|argv)|from 'pg'/;

export function snippetsIn(page: string, source: string): Snippet[] {
  // An excerpt is no module. Its file is compiled and run with the examples.
  return blocksIn(page, source, 'ts')
    .filter(({ excerptOf }) => excerptOf === undefined)
    .map((block) => ({ ...block, name: block.place.replace(/\W/g, '-') }));
}
