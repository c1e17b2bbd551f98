/**
 * Turns YAML or JSON into plain values, and remembers their lines. It resolves aliases and finds duplicate keys itself, because
 * the YAML library needs quadratic time for both.
 */
import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Pair,
  Parser,
  type Scalar,
  type YAMLError,
} from 'yaml';
import { errorOf, type Fault, MAX_FAULTS, type Path, shortened } from './faults.js';

const MAX_DEPTH = 32;
/** The limit for the number of values, in which each use of an anchor counts with all that it contains. */
const MAX_VALUES = 1_000_000;
/** A long text counts as several values. */
const TEXT_PER_VALUE = 100;
/** A larger file is refused unread if this much of it has many syntax errors already. */
const HEAD_LENGTH = 16 * 1024;

export type Group = Readonly<Record<string, unknown>>;

/** A number whose spelling would be lost, such as the name `007` or the ambiguous `50.000`. */
export class Numeral {
  constructor(
    readonly value: number,
    readonly source: string,
  ) {}
}

export function isGroup(value: unknown): value is Group {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Numeral);
}

export interface Place {
  readonly line: number;
  /** The spelling of a scalar value. */
  readonly source?: string | undefined;
  /** True for a word without a colon between braces, which is usually the rest of a value with a comma. */
  readonly isBare?: boolean;
}

export interface ConfigDocument {
  readonly value: unknown;
  /** Valid YAML that probably does not mean what it was meant to. */
  readonly slips: readonly Fault[];
  /** The place of a value, or of its nearest parent if it is missing. */
  placeOf(path: Path): Place;
}

/** Throws `ConfigError` if the text is not one document of YAML or JSON within the limits. */
export function readDocument(text: string, file: string): ConfigDocument {
  const source = maskVariables(text.replace(/\r(?!\n)/g, '\n').replace(CODE_BLOCK_MARK, ''));
  if (source.length > 2 * HEAD_LENGTH) {
    const { faults } = parse(source.slice(0, HEAD_LENGTH), file);
    if (faults.length > MAX_FAULTS) throw errorOf(file, [{ line: faults[0]?.line ?? 1, text: NOT_YAML }]);
  }
  const { documents, faults, lineAt } = parse(source, file);
  // Helm leaves empty documents before and after the one that it renders.
  const [first, second] = documents.filter(({ contents }) => !isEmpty(contents));
  if (second !== undefined && faults.length === 0) {
    faults.push({ line: lineAt(second), text: 'a second document begins here; a configuration is one document' });
  }
  // YAML reads a foreign comment and the compact JSON after it as one text.
  const cause = pasteFault(source, faults.length > 0 || isScalar(first?.contents));
  if (cause !== undefined || faults.length > 0) throw errorOf(file, cause === undefined ? faults : [cause]);
  const values = new DocumentValues(file, lineAt);
  const value = values.of(first?.contents);
  if (values.faults.length > 0) throw errorOf(file, values.faults);
  return { value, slips: values.slips, placeOf: (path) => values.placeOf(value, path) };
}

const NOT_YAML = 'the file is neither YAML nor JSON';

/** The lines around a block of Markdown, which are often copied with it. */
const CODE_BLOCK_MARK = /^```\w*(?=\r?$)/gm;

/** Invisible or foreign characters that the YAML library reports as many other errors, or takes for a part of a key. */
const PASTED: readonly { readonly form: RegExp; readonly text: string; readonly isAlways?: boolean }[] = [
  { form: /^ *\u00a0/m, text: 'the line is indented with a no-break space; use ordinary spaces', isAlways: true },
  { form: /^[\w ./*-]*:\u00a0/m, text: 'a no-break space follows the colon; use an ordinary space' },
  { form: /^ *\t[ \t]*\w/m, text: 'the line is indented with a tab; YAML needs spaces' },
  { form: /^[ \t]*\/[/*]/m, text: 'a comment begins with #, also in JSON' },
];

function pasteFault(source: string, hasErrors: boolean): Fault | undefined {
  for (const { form, text, isAlways } of PASTED) {
    const at = hasErrors || isAlways ? source.search(form) : -1;
    if (at >= 0) return { line: source.slice(0, at).split('\n').length, text };
  }
  return undefined;
}

type LineAt = (node: unknown) => number;

function parse(source: string, file: string): { documents: Document.Parsed[]; faults: Fault[]; lineAt: LineAt } {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const parser = new Parser(lines.addNewLine);
  const lineOf = (offset = 0) => lines.linePos(offset).line;
  function* tokens(): Generator<CST.Token> {
    for (const lexeme of new Lexer().lex(source)) {
      yield* parser.next(lexeme);
      if (parser.stack.length <= MAX_DEPTH + 2) continue;
      const text = `the nesting is deeper than the limit of ${MAX_DEPTH} levels; is this a configuration?`;
      throw errorOf(file, [{ line: lineOf(parser.offset), text }]);
    }
    yield* parser.end();
  }
  const documents = [...new Composer({ uniqueKeys: false }).compose(tokens(), true, source.length)];
  const faults = documents
    .flatMap(({ errors, warnings }) => [...errors, ...warnings])
    .map((error) => ({ line: lineOf(error.pos[0]), text: withoutValue(error) }));
  return { documents, faults, lineAt: (node) => lineOf((node as { range?: number[] } | null)?.range?.[0]) };
}

function isEmpty(node: unknown): boolean {
  return node === null || (isScalar(node) && node.value === null);
}

const NEEDS_QUOTES = 'a text that begins with * needs quotes';

/** Word processors and chats put these in place of straight quotes. */
const TYPOGRAPHIC_QUOTE = /^[\u2018-\u201f«»‹›]|[\u2018-\u201f«»‹›]$/;

/** The message does not show the value, because that may be a secret. */
function slipIn({ tag, type, source = '' }: Scalar): string | undefined {
  if (tag === '!') return "YAML drops a ! before a space; write an exclusion in quotes and without the space: '!name'";
  if (type !== 'PLAIN' || !TYPOGRAPHIC_QUOTE.test(source)) return undefined;
  return `YAML takes typographic quotes for a part of the text; use ' or "`;
}

/** Removes the excerpt of the file from a message of the YAML library, because it may contain a secret. */
function withoutValue({ message }: YAMLError): string {
  if (message.startsWith('Unresolved tag')) return 'a text that begins with ! needs quotes';
  return /^Alias (ending|cannot be an empty)/.test(message) ? NEEDS_QUOTES : message.replace(/(?<=\S): .*/s, '');
}

/** Two code points that Unicode reserves for internal use. */
const [OPEN, CLOSE] = ['\ufdd0', '\ufdd1'];

/** Hides the braces of each `${VARIABLE}` from YAML, which would not allow them in `{ key: ${VARIABLE} }`. */
function maskVariables(text: string): string {
  return text.replace(/\$\{(\w[^{}\n]*)\}/g, (_, inside: string) => `$${OPEN}${inside}${CLOSE}`);
}

function unmasked(text: string): string {
  return text.includes(OPEN) || text.includes(CLOSE) ? text.replaceAll(OPEN, '{').replaceAll(CLOSE, '}') : text;
}

/** Converts the nodes of one document. All uses of an anchor share its value. */
class DocumentValues {
  readonly faults: Fault[] = [];
  readonly slips: Fault[] = [];
  private readonly anchors = new Map<string, { readonly value: unknown; readonly count: number }>();
  private readonly places = new Map<unknown, ReadonlyMap<PropertyKey, Place>>();
  private count = 0;

  constructor(
    private readonly file: string,
    private readonly lineAt: LineAt,
  ) {}

  of(node: unknown): unknown {
    const before = this.count;
    const value = this.converted(node);
    if (++this.count > MAX_VALUES) {
      const text = `with its aliases, the file has more than the limit of ${MAX_VALUES} values`;
      throw errorOf(this.file, [{ line: this.lineAt(node), text }]);
    }
    const { anchor } = (node ?? {}) as { readonly anchor?: string };
    if (anchor !== undefined) this.anchors.set(anchor, { value, count: this.count - before });
    return value;
  }

  placeOf(root: unknown, path: Path): Place {
    let [value, found]: [unknown, Place] = [root, { line: 1 }];
    for (const key of path) {
      const place = this.places.get(value)?.get(key);
      if (place === undefined) return { line: found.line };
      [value, found] = [(value as Record<PropertyKey, unknown>)[key], place];
    }
    return found;
  }

  private converted(node: unknown): unknown {
    if (isMap(node)) return this.group(node.items, node.flow === true);
    if (isScalar(node)) return this.scalar(node);
    if (isSeq(node)) {
      const list = node.items.map((item) => this.of(item));
      this.places.set(list, new Map(node.items.map((item, i) => [i, { line: this.lineAt(item) }])));
      return list;
    }
    if (!isAlias(node)) return null;
    const anchor = this.anchors.get(node.source);
    if (anchor === undefined) this.fault(node, `no anchor of this name comes before; ${NEEDS_QUOTES}`);
    this.count += anchor?.count ?? 0;
    return anchor?.value ?? null;
  }

  private scalar(node: Scalar): unknown {
    const { value, source = '' } = node;
    const slip = slipIn(node);
    if (slip !== undefined) this.slip(this.lineAt(node), slip);
    if (typeof value === 'number' && String(value) !== source) return new Numeral(value, source);
    if (typeof value !== 'string') return typeof value === 'object' && value !== null ? source : value;
    if (value.includes('\ufffd')) this.fault(node, 'a character is not valid UTF-8; save the file as UTF-8');
    this.count += Math.floor(value.length / TEXT_PER_VALUE);
    return unmasked(value);
  }

  private group(pairs: readonly Pair[], isFlow: boolean): Group {
    const group: Record<string, unknown> = Object.create(null);
    const places = new Map<PropertyKey, Place>();
    const merged: unknown[] = [];
    for (const pair of pairs) {
      const [key, value] = [this.keyOf(pair.key), this.of(pair.value)];
      const first = places.get(key);
      if (key === '<<') {
        const others = [value].flat();
        if (others.every(isGroup)) for (const other of others) merged.push(other);
        else this.fault(pair.key, '<< merges groups of settings, as in <<: *anchor');
      } else if (first !== undefined) {
        this.fault(pair.key, `${shortened(key)} is given twice; it is in line ${first.line} too`);
      } else {
        group[key] = value;
        const source = isScalar(pair.value) ? pair.value.source : undefined;
        places.set(key, { line: this.lineAt(pair.key), source, isBare: isFlow && pair.value === null });
      }
    }
    // The keys of the group itself win over merged ones, and earlier merged groups win over later ones.
    for (const other of merged) {
      for (const [key, place] of this.places.get(other) ?? []) {
        if (places.has(key)) continue;
        group[String(key)] = (other as Group)[String(key)];
        places.set(key, place);
      }
    }
    this.places.set(group, places);
    return group;
  }

  private keyOf(node: unknown): string {
    const key = this.of(node);
    if (typeof key === 'symbol') return '<<';
    if (key instanceof Numeral) return String(key.value);
    if (key === null || typeof key !== 'object') return String(key ?? '');
    this.fault(node, 'a key must be a text; is {{ ... }} a template that was not rendered?');
    return '';
  }

  private slip(line: number, text: string): void {
    if (this.slips.length < MAX_FAULTS && this.slips.at(-1)?.line !== line) this.slips.push({ line, text });
  }

  private fault(node: unknown, text: string): void {
    this.faults.push({ line: this.lineAt(node), text });
  }
}
