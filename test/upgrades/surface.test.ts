import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { LAST_RELEASE } from '../../scripts/releases.js';
import { breaksOf } from '../../scripts/surface/breaks.js';
import { ROOT, readRecords } from '../../scripts/surface/records.js';

const RELEASED = `
export interface Options { readonly name: string; readonly mode?: 'fast' | 'safe'; }
export interface Port { read(id: number): Promise<string>; }
export type Event = { readonly type: 'sent'; readonly bytes: number } | { readonly type: 'lost' };
export interface Handle { readonly size: number; events(): readonly Event[]; }
export declare function start(port: Port, options?: Options): Handle;
export interface Maker<Made> { make(): Made | Promise<Made>; }
export declare function use<Made>(maker: Maker<Made>): void;
export declare class Window { constructor(size: number); offer(id: number): boolean; static of(text: string): Window; }
export declare function open(setup: Promise<{ url: string }> | Promise<{ path: string }>): void;
export declare function check(name: string): boolean;
export declare function encode<Type>(type: Type, value: (Type extends 'int' ? number : string) | null): void;
export declare const join: (a: string, b: string) => string;
`;

const NO_CALLBACK = 'has a new parameter, which breaks its use as a callback: keep the old overload';

/** Each case replaces one piece of text in the released declarations. */
const CASES: readonly (readonly [change: string, from: string, to: string, findings: readonly string[]])[] = [
  ['a removed export', 'export declare class', 'declare class', ['case: Window is gone']],
  [
    'a class that became a type',
    'export declare class',
    'export type { Window }; declare class',
    ['case: Window is no longer a value'],
  ],
  ['a removed option', " readonly mode?: 'fast' | 'safe';", '', ['Options.mode is gone']],
  ['a removed value of an option', "'fast' | 'safe'", "'safe'", ['Options.mode can no longer be "fast"']],
  ['an option that became required', 'mode?:', 'mode:', ['Options.mode is now required']],
  ['a new required method of a port', 'Port {', 'Port { close(): void;', ['Port.close is new and required']],
  [
    'a port that must return more',
    'Promise<string>',
    "Promise<'ok'>",
    ['Port.read() result<> can no longer be string'],
  ],
  [
    'an argument that became required',
    'options?:',
    'options:',
    ['start() argument 2 can no longer be undefined', 'start() needs more arguments'],
  ],
  [
    'a result that may be absent',
    'size: number; e',
    'size: number | undefined; e',
    ['Handle.size can now be undefined'],
  ],
  [
    'a narrower conditional type',
    '? number :',
    '? 0 :',
    ['encode() argument 2 can no longer be Type extends "int" ? number : string'],
  ],
  ['a removed member of an event', '; readonly bytes: number', '', ['Event.bytes is gone']],
  ['a removed kind of event', "'lost'", "'gone'", ['Event can no longer be {type: "lost"}']],
  ['a method that became private', 'offer(', 'private offer(', ['Window.offer is gone']],
  ['a method that became internal', 'offer(', '\n/** @internal */\noffer(', ['Window.offer is gone']],
  [
    'a constructor with another argument',
    'constructor(size: number',
    'constructor(size: bigint',
    ['new Window() argument 1 can no longer be number'],
  ],
  [
    'a generic port that must return a promise',
    'Made | Promise',
    'Promise',
    ['Maker.make() result can no longer be Made'],
  ],
  ['a new parameter of a function', '(name: string', '(name: string, options?: Options', [`check() ${NO_CALLBACK}`]],
  ['a new parameter that takes the index', 'b: string', 'b: string, limit?: number', [`join() ${NO_CALLBACK}`]],
  [
    'a new parameter of a static method',
    'text: string',
    'text: string, place?: string',
    [`Window.of() ${NO_CALLBACK}`],
  ],
  [
    'a new parameter in a new overload',
    'export declare const join',
    'export declare function check(name: string, options?: Options): boolean; export declare const join',
    [],
  ],
  [
    'a name for the content of one of two promises',
    '{ path: string }>): void;',
    'File>): void; interface File { path: string }',
    [],
  ],
  [
    'one of two promises that is gone',
    'Promise<{ url: string }> | ',
    '',
    ['open() argument 1<>.path is new and required', 'open() argument 1<>.url is gone'],
  ],
  ['a new export', 'export interface Port', 'export declare const MORE: 1; export interface Port', []],
  ['a new optional method of a port', 'Port {', 'Port { close?(): void;', []],
  ['a new value of an option', "'safe'", "'safe' | 'slow'", []],
  ['a new kind of event', "{ readonly type: 'lost' }", "{ readonly type: 'lost' } | { readonly type: 'held' }", []],
  ['a new member of a result', 'Handle {', 'Handle { readonly name: string;', []],
];

describe('the comparison with the surface of a release', () => {
  let found: ReadonlyMap<string, readonly string[]>;

  beforeAll(() => {
    const folder = mkdtempSync(join(tmpdir(), 'isthmus-surface-'));
    const today = CASES.map(([, from, to], i) => {
      if (!RELEASED.includes(from)) throw new Error(`the declarations lack ${from}`);
      writeFileSync(join(folder, `${i}.d.ts`), `${RELEASED.replace(from, to)}export {};`);
      return [`case${i}`, join(folder, `${i}.d.ts`)] as const;
    });
    found = breaksOf(new Map(today.map(([name]) => [name, new Map([[name, RELEASED]])])), new Map(today));
    rmSync(folder, { recursive: true });
  }, 120_000);

  it.each(CASES.map(([change, , , findings], i) => [change, findings, i] as const))('%s gives %j', (_, findings, i) => {
    expect(found.get(`case${i}`)?.map((finding) => finding.replace(/^case\d+/, 'case'))).toEqual(findings);
  });
});

it('the record of the last release reports the removal of each name of 0.2.0', () => {
  const names = readFileSync(join(ROOT, 'api/0.2.0/names.txt'), 'utf8').trimEnd().split('\n');
  const withoutEntryPoints = breaksOf(new Map([['last', readRecords(LAST_RELEASE)]]), new Map());
  const reported = new Set(withoutEntryPoints.get('last'));
  expect(names).toContain('createLayout of isthmus');
  expect(names.filter((name) => !reported.has(name.replace(/(.+) of (.+)/, '$2: $1 is gone')))).toEqual([]);
});
