/** Starts and ends a copier for each shard in the host's list, and knows which shards are parents of which. */

import { checkInteger, show } from '../../../modules/errors.js';
import { refuse } from '../contract/checks.js';
import type { TopicShard } from '../contract/topic.js';
import { ForwardingRun, OVERDUE_MS } from '../running/forwarding-run.js';
import type { Shared } from '../running/shared.js';
import { checkedSource, type Source, startAfterOf } from '../running/source.js';
import { firstMemory, type StartMemory } from '../starting/start.js';
import { StatusWatch } from '../status/status-watch.js';
import { SourceCopier } from './source-copier.js';

/** The most shards of one list. Each keeps a lane for each segment that it reaches. */
const MAX_SHARDS = 20_000;

interface Listed<Item, Whole extends Iterable<Item>> {
  readonly copier: SourceCopier<Item, Whole>;
  /** It is undefined if the host wants no status. */
  readonly watch: StatusWatch<Item, Whole> | undefined;
}

export class ShardList<Item, Whole extends Iterable<Item>> {
  readonly #listed = new Map<string, Listed<Item, Whole>>();
  readonly #children = new Map<string, string[]>();
  /** Counts the shards that have stopped or left the list before their end. A restore that reopens a shard does that to its descendants. */
  #unfinished = 0;

  constructor(
    private readonly run: ForwardingRun,
    private readonly shared: Shared<Item, Whole>,
    private readonly hasStatus: boolean,
  ) {}

  get size(): number {
    return this.#listed.size;
  }

  get copiers(): SourceCopier<Item, Whole>[] {
    return Array.from(this.#listed.values(), ({ copier }) => copier);
  }

  /** Throws for an invalid list, before anything changes. */
  follow(list: readonly TopicShard<Item, Whole>[]): void {
    if (this.#isUnchanged(list)) return;
    const sources = this.#checked(list);
    for (const name of this.#listed.keys()) if (!sources.has(name)) this.#remove(name);
    this.#children.clear();
    for (const [name, source] of sources) {
      for (const parent of source.parents)
        this.#children.set(parent.source, [...(this.#children.get(parent.source) ?? []), name]);
      const copier = this.#listed.get(name)?.copier;
      if (copier !== undefined && !mustRestart(copier, source)) continue;
      this.#remove(name);
      this.#add(source, memoryFor(source, copier));
    }
  }

  wakeChildren(parent: string): void {
    for (const child of this.#children.get(parent) ?? []) this.#listed.get(child)?.copier.askAgain();
  }

  /** Returns undefined while an ancestor explains the wait: it moves, or it has reported its stop. */
  describeWaitForParents(child: string): string | undefined {
    const parents = this.#parentsOf(child);
    const ancestors = new Set(parents);
    for (const ancestor of ancestors) {
      const status = this.#listed.get(ancestor)?.copier.status();
      if (status === undefined || status.state === 'ended') continue;
      if (status.state === 'waiting') for (const parent of this.#parentsOf(ancestor)) ancestors.add(parent);
      else if (status.state === 'stopped' || status.stillMs < OVERDUE_MS) return undefined;
    }
    const open = parents.find((parent) => this.#listed.get(parent)?.copier.status().state !== 'ended');
    if (open === undefined)
      return 'it waits although its parents have ended: give each parent the sourceRange with which it is listed';
    return `it waits for its parents, and ${show(open)} ${this.#listed.has(open) ? 'has not ended' : 'is not listed here'}`;
  }

  #parentsOf(child: string): string[] {
    const parents = this.#listed.get(child)?.copier.shard.source.parents ?? [];
    return parents.filter(({ isDeleted }) => !isDeleted).map(({ source }) => source);
  }

  #add(source: Source<Item, Whole>, memory: StartMemory): void {
    const name = source.origin.source;
    const newRun = (): ForwardingRun => new ForwardingRun(this.run.host, name, this.run);
    const hasListedChild = () => this.#children.has(name);
    const copier = new SourceCopier(newRun(), source, this.shared, memory, () => this.#unfinished, hasListedChild);
    const watch = this.hasStatus ? new StatusWatch(newRun(), copier) : undefined;
    this.#listed.set(name, { copier, watch });
    this.run.start(async () => {
      if ((await copier.copy()).type !== 'ended') this.#unfinished++;
    });
    watch?.start();
  }

  #remove(name: string): void {
    const listed = this.#listed.get(name);
    listed?.copier.shard.run.end();
    listed?.watch?.run.end();
    this.#listed.delete(name);
  }

  /** Most lists repeat the previous list, and a wide topic would spend much of its idle time on them. */
  #isUnchanged(list: readonly TopicShard<Item, Whole>[]): boolean {
    if (!Array.isArray(list) || list.length !== this.size) return false;
    return this.copiers.every((copier, index) => isSendingFrom(copier, list[index]));
  }

  #checked(list: readonly TopicShard<Item, Whole>[]): Map<string, Source<Item, Whole>> {
    if (!Array.isArray(list)) refuse('the list of shards', list, 'must be a list');
    checkInteger('the number of shards', list.length, 0, MAX_SHARDS);
    const sources = new Map<string, Source<Item, Whole>>();
    for (const log of list as readonly TopicShard<Item, Whole>[]) {
      const copier = this.#listed.get(log?.source)?.copier;
      const isSame = copier !== undefined && isSendingFrom(copier, log);
      const source = isSame
        ? copier.shard.source
        : checkedSource<Item, Whole>({ log, read: (after, maxBytes) => log.read(after, maxBytes) }, log?.parents);
      if (sources.has(log.source)) refuse('source', log.source, 'must be in the list only once');
      sources.set(log.source, source);
    }
    return sources;
  }
}

/**
 * True if the copier sends from this very object, which then needs no new check. The host may change the object of a shard that waits or is
 * stopped, so that the shard continues.
 */
function isSendingFrom<Item, Whole extends Iterable<Item>>(
  copier: SourceCopier<Item, Whole>,
  listed: TopicShard<Item, Whole> | undefined,
): boolean {
  const { log, origin } = copier.shard.source;
  return copier.isSending && log === listed && log.source === origin.source;
}

function mustRestart<Item, Whole extends Iterable<Item>>(
  copier: SourceCopier<Item, Whole>,
  listed: Source<Item, Whole>,
): boolean {
  const { source } = copier.shard;
  if (copier.isStopped && listed.isNew && startAfterOf(listed) !== startAfterOf(source)) return true;
  const textOf = ({ origin, parents }: Source<Item, Whole>): string => JSON.stringify([origin, parents]);
  return listed !== source && textOf(listed) !== textOf(source);
}

/** A shard that starts again, such as for a deleted parent, still needs the records that it needed before. A new `startAfter` ends that. */
function memoryFor<Item, Whole extends Iterable<Item>>(
  listed: Source<Item, Whole>,
  previous: SourceCopier<Item, Whole> | undefined,
): StartMemory {
  const after = startAfterOf(listed);
  if (previous === undefined) return firstMemory(after);
  const { start, isByKey } = previous.memory;
  if (after === undefined || after !== startAfterOf(previous.shard.source)) return { ...firstMemory(after), isByKey };
  return { start: start ?? { after, mayRise: false }, isByKey, doubt: undefined };
}
