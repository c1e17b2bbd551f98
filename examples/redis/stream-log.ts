/** A sharded log on the streams of one Redis or Valkey server. It is both a source and a destination of `forwardLog`. */
import { randomInt } from 'node:crypto';
import {
  admitSpan,
  type HashRange,
  hashKey,
  inheritWindows,
  type SourceWindow,
  type SpanDestination,
  type SpanOffer,
} from 'isthmus/forwarding';
import type { Call } from './server.js';

export interface Message {
  readonly key: string;
  readonly value: string;
  /** Its stream id, as one number. */
  readonly position: bigint;
  readonly isCopy: boolean;
}

export interface Shard {
  /** It is random, because a counter would repeat ids after a failover. */
  readonly segmentId: number;
  readonly range: HashRange;
  readonly parents: readonly number[];
  readonly state: 'planned' | 'open' | 'sealed';
}

/** Appends to an open shard. For copies, it also replaces their window, or returns the window if that is not the expected one. */
const APPEND = `
local id, source, expected, window = unpack(ARGV, 1, 4)
if redis.call('SISMEMBER', KEYS[1], id) == 0 then return 'sealed' end
if source ~= '' then
  local found = redis.call('HGET', KEYS[2], source) or ''
  if found ~= expected then return found end
  redis.call('HSET', KEYS[2], source, window)
end
for i = 5, #ARGV, 2 do redis.call('XADD', KEYS[3], '*', 'key', ARGV[i], 'value', ARGV[i + 1], 'from', source) end
return 'done'`;

/** Replaces the list of shards and runs some commands, unless another process has changed the list. */
const CHANGE = `
if (redis.call('GET', KEYS[1]) or '[]') ~= ARGV[1] then return end
redis.call('SET', KEYS[1], ARGV[2])
for _, command in ipairs(cjson.decode(ARGV[3])) do redis.call(unpack(command)) end`;

export class StreamLog implements SpanDestination<Message> {
  /** For each shard and source: the window that the offers in flight will leave. */
  private readonly expected = new Map<string, { window: string }>();

  constructor(readonly call: Call) {}

  readonly hashOf = ({ key }: { readonly key: string }) => hashKey(key) >>> 16;
  readonly positionOf = ({ position }: Message) => position;

  async layout(): Promise<Shard[]> {
    return (await this.shards()).filter(({ state }) => state === 'open').sort((a, b) => a.range.start - b.range.start);
  }

  /**
   * A script cannot call `admitSpan`. So this process decides on the window that it expects, and the script checks that. Offers then
   * follow each other without waiting, and each costs one round trip.
   */
  async storeSpan(offer: SpanOffer<Message>) {
    const name = `${offer.segmentId} ${offer.source}`;
    for (;;) {
      const guess = this.expected.get(name) ?? { window: '' };
      const before = guess.window;
      const host = { hashOf: this.hashOf, positionOf: this.positionOf, nowMs: Date.now() };
      const { records = [], window, answer } = admitSpan(offer, before === '' ? undefined : JSON.parse(before), host);
      guess.window = JSON.stringify(window);
      this.expected.set(name, guess);
      const result = await this.append(offer.segmentId, records, [offer.source, before, guess.window]);
      if (result === 'done') return answer;
      if (result === 'sealed') return result;
      // All offers that built on a wrong guess come back. The first one corrects it.
      if (this.expected.get(name) === guess) this.expected.set(name, { window: result });
    }
  }

  /** Appends the messages of an application, each to the shard of its key. */
  async produce(messages: readonly Pick<Message, 'key' | 'value'>[]): Promise<void> {
    for (const { segmentId, range } of await this.layout()) {
      const own = messages.filter((one) => range.start <= this.hashOf(one) && this.hashOf(one) <= range.end);
      if (own.length > 0 && (await this.append(segmentId, own, ['', '', ''])) === 'sealed') await this.produce(own);
    }
  }

  async read(segmentId: number, after: bigint, count: number): Promise<{ messages: Message[]; ended: boolean }> {
    // The server looks at the seal first. Otherwise a message could be appended between the read and the seal.
    const [isOpen, entries] = await Promise.all([
      this.call<number>(['SISMEMBER', 'open', segmentId]),
      this.call<[string, string[]][]>(['XRANGE', `stream:${segmentId}`, idOf(after + 1n), '+', 'COUNT', count]),
    ]);
    const messages = entries.map(([id, [, key = '', , value = '', , from]]) => ({
      key,
      value,
      position: numberOf(id),
      isCopy: from !== '',
    }));
    return { messages, ended: isOpen === 0 && entries.length < count };
  }

  /** Stream ids begin with the time of the server, so none is after this one unless that time has gone back. */
  async lastPosition(): Promise<bigint> {
    const [seconds, micros] = await this.call<[string, string]>(['TIME']);
    return numberOf(`${BigInt(seconds) * 1000n + BigInt(micros) / 1000n + 1n}-0`) - 1n;
  }

  /** Seals the shards that these ranges replace, and plans their children. Does nothing if another change comes first. */
  async reshape(ranges: readonly HashRange[]): Promise<void> {
    const shards = await this.shards();
    const open = shards.filter(({ state }) => state === 'open');
    const replaced = open.filter((shard) => !ranges.some((range) => isSame(range, shard.range)));
    const next = shards.map((shard): Shard => (replaced.includes(shard) ? { ...shard, state: 'sealed' } : shard));
    for (const range of ranges.filter((one) => !open.some((shard) => isSame(one, shard.range)))) {
      const parents = replaced.filter((shard) => overlap(shard.range, range)).map(({ segmentId }) => segmentId);
      next.push({ segmentId: randomInt(2 ** 47), range, parents, state: 'planned' });
    }
    if (next.length === shards.length) return;
    await this.change(
      shards,
      next,
      replaced.map(({ segmentId }) => ['SREM', 'open', `${segmentId}`]),
    );
    await this.shards();
  }

  /** All shards, parents first. It opens planned ones, so any process completes a change whose own process has died. */
  async shards(): Promise<Shard[]> {
    const shards: Shard[] = JSON.parse((await this.call<string | null>(['GET', 'shards'])) ?? '[]');
    const commands: string[][] = [];
    for (const { segmentId, range, parents } of shards.filter(({ state }) => state === 'planned')) {
      const texts = await Promise.all(parents.map((id) => this.call<string[]>(['HVALS', `windows:${id}`])));
      const windows = texts.flat().map((text): SourceWindow => JSON.parse(text));
      for (const window of inheritWindows(windows, range))
        commands.push(['HSET', `windows:${segmentId}`, window.source, JSON.stringify(window)]);
      commands.push(['SADD', 'open', `${segmentId}`]);
    }
    if (commands.length === 0) return shards;
    const next = shards.map((shard): Shard => (shard.state === 'planned' ? { ...shard, state: 'open' } : shard));
    await this.change(shards, next, commands);
    return this.shards();
  }

  private append(id: number, messages: readonly Pick<Message, 'key' | 'value'>[], ofCopies: readonly string[]) {
    const fields = messages.flatMap(({ key, value }) => [key, value]);
    return this.call<string>(['EVAL', APPEND, 3, 'open', `windows:${id}`, `stream:${id}`, id, ...ofCopies, ...fields]);
  }

  private change(before: readonly Shard[], after: readonly Shard[], commands: readonly string[][]) {
    return this.call(['EVAL', CHANGE, 1, 'shards', ...[before, after, commands].map((one) => JSON.stringify(one))]);
  }
}

const numberOf = (id: string) => id.split('-').reduce((high, low) => (high << 64n) + BigInt(low), 0n);
const idOf = (position: bigint) => `${position >> 64n}-${BigInt.asUintN(64, position)}`;
const isSame = (a: HashRange, b: HashRange) => a.start === b.start && a.end === b.end;
const overlap = (a: HashRange, b: HashRange) => a.start <= b.end && b.start <= a.end;
