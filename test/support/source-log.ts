/** A log in memory with its reader, for `testSourceLog`. Each duty of the reader can be broken. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { TopicShard } from 'isthmus/forwarding';
import type { SourceLogSetup } from 'isthmus/testing';

interface Entry {
  readonly position: bigint;
  /** Undefined for an entry that the reader leaves out. */
  readonly id: number | undefined;
}

export const RIGHT_VARIANTS = [
  'waits for records',
  'has epochs in its positions',
  'is a SourceLog',
  'stops before an open transaction',
  'has one writer at a time',
] as const;

export type Variant = (typeof RIGHT_VARIANTS)[number] | keyof typeof FAULTS;

/** For each fault: a part of the title of the test that finds it, and of the error. */
export const FAULTS = {
  'repeats the record at the position': ['read once and in order', /has the position 99 after 99/],
  'passes the rest of the log after a page': ['read once and in order', /^`upTo` passes the record at 100/],
  'decodes its records only once': ['read once and in order', /iterated only once/],
  'reuses its records': ['read once and in order', /records of a read change/],
  'gives no bytes': ['read once and in order', /as their bytes/],
  'only seeks forward': ['an earlier or a later position', /a position of its own/],
  'seeks only if the position has changed': ['was discarded', /discarded read are lost/],
  'ends when it is idle': ['at the end of an open log', /says `ended`/],
  'passes the next position when it is idle': ['at the end of an open log', /^`upTo` passes the record at 250/],
  'waits without a limit': ['at the end of an open log', /has not returned/],
  'numbers the records in each process': ['another process', /two readers|differs between processes/],
  'shares its position with other shards': ['two shards', /disturb each other|has the position/],
  'gives no upTo': ['skipped entries', /does not give `upTo`/],
  'jumps to the earliest record': ['says `trimmed`', /without `trimmed`/],
  'takes a log that was emptied for idle': ['says `trimmed`', /without `trimmed`/],
  'needs the record at the position': ['says `trimmed`', /trimmed exactly up to/],
  'takes lastPosition from the entries that are left': ['says `trimmed`', /lastPosition is -1/],
  'gives the position after the first': ['begins at `firstPosition`', /not that of the earliest/],
  'keeps its firstPosition': ['begins at `firstPosition`', /says `trimmed`/],
  'gives the next position as the last': ['`lastPosition` is the last', /seems stalled/],
  'keeps its lastPosition': ['`lastPosition` is the last', /although a read has reached/],
  'leaves skipped entries out of lastPosition': ['skipped entries', /although a read has reached/],
  'seeks to the end for lastPosition': ['`lastPosition` is the last', /moves the reader/],
  'never ends': ['says `ended` after', /does not say `ended`/],
  'ends with the first page': ['says `ended` after', /before its last record/],
  'ends only with a record': ['says `ended` after', /does not say `ended`/],
  'looks at the seal last': ['races with the last append', /looks at the seal after/],
  'takes a failure for the end': ['a failed read', /taken for an answer/],
  'compares only the ends': ['has lost its end', /no read says `wentBack`/],
  'ignores maxBytes': ['`maxBytes`', /although maxBytes allows/],
  'never exceeds maxBytes': ['`maxBytes`', /larger than maxBytes/],
  'passes the records that it has cut': ['`maxBytes`', /^`upTo` passes the record at 101,/],
  'asks for upTo after the fetch': ['races with the last append', /^`upTo` passes the record at 1,/],
  'skips the rest of a batch': ['an earlier or a later position', /within a batch/],
  'ends with a page of 1,000': ['a log of 1,100', /before the last page/],
  'ends with a page of 10,000': ['a log of `maxRecords`', /before the last page/],
  'checks for deleted records only when it seeks': ['a paused reader', /^a running reader passes deleted/],
  'checks for deleted records only when it seeks or has caught up': [
    'in a backlog',
    /^a running reader passes deleted/,
  ],
  'passes an open transaction': ['commits after a later one', /^a record that commits late/],
} as const;

const BYTES = 10;
const PAGE = 100;
const LARGE_PAGES: Partial<Record<Variant, number>> = {
  'ends with a page of 1,000': 1_000,
  'ends with a page of 10,000': 10_000,
  'skips the rest of a batch': 1_000,
};

class Log {
  entries: Entry[] = [];
  next = 0n;
  trimmedTo = -1n;
  isSealed = false;
  /** The entries of a transaction that has not committed. */
  uncommitted: Entry[] = [];
  /** The last position of each append. */
  readonly batchEnds = [-1n];
  /** The positions that a restore has taken back. */
  lost = { after: -1n, upTo: -1n };

  readonly append = (ids: readonly (number | undefined)[]) => {
    for (const id of ids) this.entries.push({ id, position: this.next++ });
    this.batchEnds.push(this.next - 1n);
  };
}

/** What the readers of one process share. */
interface Client {
  step: () => Promise<void> | undefined;
  position: bigint;
}

function readerOf(log: Log, client: Client, variant?: Variant): TopicShard<Entry, Iterable<Entry>> {
  const is = (one: Variant) => variant === one;
  const own = is('shares its position with other shards') ? client : { position: -1n };
  const pool = Array.from({ length: PAGE }, () => ({}));
  const pageSize = (variant && LARGE_PAGES[variant]) ?? PAGE;
  let hasCaughtUp = false;
  let asked: bigint | undefined;
  let first: bigint | undefined;
  let last: bigint | undefined;

  async function read(after: bigint, maxBytes: number): ReturnType<TopicShard<Entry, Iterable<Entry>>['read']> {
    const staysPut =
      (is('only seeks forward') && after < own.position) ||
      (is('seeks only if the position has changed') && after === asked);
    const seeks = after !== own.position;
    if (!staysPut) own.position = after;
    if (is('skips the rest of a batch')) own.position = log.batchEnds.find((end) => end >= after) ?? after;
    asked = after;
    await client.step();
    const wasSealed = log.isSealed;
    const isIdle = () => !log.isSealed && own.position === log.next - 1n;
    if (is('waits for records') && isIdle()) await sleep(20);
    if (is('waits without a limit') && isIdle()) await new Promise(() => undefined);
    await client.step();

    const from = own.position;
    const isTrimmed =
      from < log.trimmedTo || (is('needs the record at the position') && from >= 0n && from === log.trimmedTo);
    const hidesTrim =
      (is('checks for deleted records only when it seeks') && !seeks) ||
      (is('checks for deleted records only when it seeks or has caught up') && !seeks && !hasCaughtUp) ||
      is('jumps to the earliest record') ||
      (is('takes a log that was emptied for idle') && log.entries.length === 0);
    if (isTrimmed && !hidesTrim) return 'trimmed';
    const wentBack = is('compares only the ends') ? from >= log.next : from > log.lost.after && from <= log.lost.upTo;
    if (wentBack) return { records: [], bytes: 0, wentBack };

    const start = is('repeats the record at the position') ? from : from + 1n;
    const open = is('passes an open transaction') ? undefined : log.uncommitted[0];
    const rest = log.entries
      .slice(0, open && log.entries.indexOf(open))
      .filter((entry) => entry.position >= start && !log.uncommitted.includes(entry));
    const fitting = Math.max(is('never exceeds maxBytes') ? 0 : 1, Math.floor(maxBytes / BYTES));
    const page = rest.slice(0, Math.min(pageSize, is('ignores maxBytes') ? PAGE : fitting));
    hasCaughtUp = page.length === rest.length;
    own.position = page.at(-1)?.position ?? from;
    await client.step();

    let records = page.filter(({ id }) => id !== undefined);
    let upTo = page.at(-1)?.position;
    if (is('reuses its records')) records = records.map((one, i) => Object.assign(pool[i] as Entry, one));
    if (is('seeks to the end for lastPosition')) upTo = own.position;
    if (is('gives no upTo')) upTo = undefined;
    if (is('passes the rest of the log after a page')) upTo = rest.at(-1)?.position;
    if (is('passes the records that it has cut')) upTo = rest.slice(0, PAGE).at(-1)?.position;
    if (is('passes the next position when it is idle')) upTo ??= from + 1n;
    if (is('asks for upTo after the fetch') && hasCaughtUp) upTo = log.next - 1n;
    const endsWithPage = variant?.startsWith('ends with a page') === true && page.length === pageSize;
    const isAtEnd = page.length === rest.length || is('ends with the first page') || endsWithPage;
    const mayEnd = !is('never ends') && !(is('ends only with a record') && page.length === 0);
    const isSealed = is('looks at the seal last') ? log.isSealed : wasSealed;
    return {
      records: is('decodes its records only once') ? records.values() : records,
      bytes: is('gives no bytes') ? 0 : BYTES * records.length,
      upTo,
      ended: (isSealed && isAtEnd && mayEnd) || (is('ends when it is idle') && page.length === 0),
    };
  }

  const shard = {
    source: 'a',
    cursor: { startAfter: -1 },
    read,
    async firstPosition() {
      if (!is('keeps its firstPosition') || first === undefined) first = log.trimmedTo + 1n;
      return first + BigInt(is('gives the position after the first'));
    },
    async lastPosition() {
      if (!is('keeps its lastPosition') || last === undefined) last = log.next - 1n;
      if (is('seeks to the end for lastPosition')) own.position = last;
      if (is('takes lastPosition from the entries that are left')) return log.entries.at(-1)?.position ?? -1;
      if (is('leaves skipped entries out of lastPosition'))
        return log.entries.findLast(({ id }) => id !== undefined)?.position ?? -1;
      return last + BigInt(is('gives the next position as the last'));
    },
  };
  if (is('is a SourceLog')) return { ...shard, read: (after) => read(after, Infinity), saveCursor: () => undefined };
  if (!is('takes a failure for the end')) return shard;
  return { ...shard, read: (...given) => read(...given).catch(() => ({ records: [], bytes: 0, ended: true })) };
}

export async function logSetup(variant?: Variant): Promise<SourceLogSetup<Entry>> {
  const [log, other] = [new Log(), new Log()];
  const newClient = (): Client => ({ step: () => undefined, position: -1n });
  const client = newClient();
  const renumbered = () => {
    const copy = new Log();
    const entries = () => log.entries.map((one) => ({ ...one, position: one.position + 1n }));
    return Object.defineProperty(copy, 'entries', { get: entries });
  };
  let writer: Promise<void> | undefined;
  return {
    log: readerOf(log, client, variant),
    positionOf: ({ position }: Entry) => position,
    idOf: ({ id }: Entry) => id ?? -1,
    append: (ids) => (writer === undefined ? log.append(ids) : writer.then(() => log.append(ids))),
    beginAppend(ids) {
      if (variant === undefined) return () => log.append(ids);
      let unlock: (() => void) | undefined;
      if (variant === 'has one writer at a time')
        writer = new Promise((resolve) => {
          unlock = resolve;
        });
      log.append(ids);
      log.uncommitted = log.entries.slice(-ids.length);
      return () => {
        log.uncommitted = [];
        unlock?.();
      };
    },
    maxRecords: Infinity,
    appendSkipped: (count: number) => log.append(Array.from({ length: count }, () => undefined)),
    trim(upTo: bigint) {
      log.entries = log.entries.filter(({ position }) => position > upTo);
      log.trimmedTo = upTo;
    },
    seal() {
      log.isSealed = true;
    },
    backUp() {
      const [entries, next] = [[...log.entries], log.next];
      return () => {
        if (variant === 'has epochs in its positions') Object.assign(log, { entries, next: next + (1n << 64n) });
        else Object.assign(log, { entries, next, lost: { after: next - 1n, upTo: log.next - 1n } });
      };
    },
    reopen: () =>
      readerOf(variant === 'numbers the records in each process' ? renumbered() : log, newClient(), variant),
    sibling: { log: readerOf(other, client, variant), append: other.append },
    intercept(step: Client['step']) {
      client.step = step;
    },
    patienceMs: variant !== undefined && variant in FAULTS ? 50 : 2_000,
  };
}
