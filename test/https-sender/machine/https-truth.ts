/**
 * Test oracle: checks that a sender's requests, status and log are consistent with the HTTP responses that it received. The
 * checks rely on the order of events instead of their timing, so that they also pass on a slow machine.
 */
import type { RemoteSender, RemoteSenderEvent } from '../../../src/https-sender/index.js';
import type { HttpOutcome, SenderRequest } from '../../../src/https-sender/machine/index.js';
import { codecs } from '../../support/codecs.js';
import type { HttpsWorld } from './https-world.js';
import { textOf } from './schedule.js';

export const SLAB_RECORDS_PER_QUEUE = 500;
/** The test fails if a running replication link has a backlog but stays idle for 10 s and 100 status polls. */
const SILENCE = { ms: 10_000, looks: 100 };

/** Maps an HTTP response status to the error states that the sender may report after receiving it. */
const STATES: Readonly<Record<number, readonly string[]>> = {
  301: ['redirect_refused'],
  400: ['rejected_record', 'unavailable'],
  401: ['auth_failed'],
  403: ['forbidden', 'unavailable'],
  404: ['target_missing', 'no_batch_produce', 'unavailable'],
  409: ['target_read_only'],
  413: ['record_too_large'],
  429: ['throttled'],
};
/** Error states that one failed request can cause in all replication links to the same remote. */
const SHARED = ['unavailable', 'throttled', 'tls_failed', 'auth_failed'];
/** HTTP statuses after which the sender may retry with a modified request instead of reporting a stall. */
const NEGOTIABLE = [400, 404, 413, 415];

interface Failure {
  readonly step: number;
  readonly states: readonly string[];
  readonly status: number | undefined;
  /** The offsets of the records in the failed request; empty if the request was a target topic check. */
  readonly offsets: readonly number[];
}

class History {
  readonly accepted = new Set<number>();
  /** Failed requests that have not yet been followed by a successful retry. */
  failures: Failure[] = [];
  /** True if the last request that carried records failed. The replication link must then not report `running`. */
  hasFailed = false;
  hasUnstoredCursor = false;
  steps = { success: -1, stall: 0, empty: -1 };
  quiet: { readonly sinceMs: number; looks: number } | undefined;
  inFlight = 0;
}

export class Truth {
  private readonly histories = new Map<string, History>();
  /** A logical clock that counts completed HTTP requests. */
  private step = 0;
  /** A log of completed requests. A failed test prints the last lines, because its seed cannot reproduce real network timing. */
  private readonly lines: string[] = [];

  constructor(private readonly world: HttpsWorld) {}

  /** Validates an outgoing HTTP request. Returns a callback that records the response or the network error. */
  sent(remote: string, credential: string, request: SenderRequest): (outcome: HttpOutcome) => void {
    const child = request.path.split('/')[3] ?? '';
    const history = this.history(child);
    const offsets = offsetsOf(request);
    const sentStep = this.step;
    this.checkSlab(child, offsets);
    history.inFlight++;
    return (outcome) => {
      const step = ++this.step;
      const status = outcome.type === 'answer' ? outcome.status : undefined;
      const body = outcome.type === 'answer' ? textOf(outcome.body) : '';
      const what = offsets.length === 0 ? request.method : `${offsets.length} from ${offsets[0]}`;
      this.lines.push(`${this.world.clock.now() % 1e6} ms ${remote} ${child} ${what}: ${status ?? outcome.type}`);
      history.inFlight--;
      history.quiet = undefined;
      if (status === 202 && JSON.parse(body).accepted === offsets.length) {
        for (const offset of offsets) history.accepted.add(offset);
        history.failures = history.failures.filter(({ offsets: [first], step }) =>
          first === undefined ? step > sentStep : !offsets.includes(first),
        );
        history.hasFailed = false;
        history.steps.success = step;
      } else if (request.method === 'POST' && offsets.length === 0) {
        if (body.includes('messages required')) history.steps.empty = step;
      } else if (status === 200) {
        const states = body.includes('"remote"') ? ['target_has_remote_children'] : [];
        if (body.includes('00000000000000bb')) states.push('target_replaced');
        if (states.length === 0) history.steps.success = step;
        else history.failures.push({ step, states, status: undefined, offsets });
      } else if (outcome.type !== 'notSent') {
        const states = outcome.type === 'tls' ? ['tls_failed'] : (STATES[status ?? 0] ?? ['unavailable']);
        history.failures.push({ step, states, status, offsets });
        const isCurrent = credential.endsWith(`/${this.world.metadata.remotes.get(remote)?.credentialVersion}`);
        if (offsets.length > 0) history.hasFailed = isCurrent && !NEGOTIABLE.includes(status ?? 0);
        else if (status !== undefined) history.failures.push({ step, states: ['unavailable'], status, offsets });
      }
    };
  }

  /** A link that cannot store its cursor sends nothing more, so it is unavailable until a write succeeds. */
  wroteCursor(child: string, isStored: boolean): void {
    const history = this.history(child);
    if (!isStored)
      history.failures.push({ step: ++this.step, states: ['unavailable'], status: undefined, offsets: [] });
    else if (history.hasUnstoredCursor) history.steps.success = ++this.step;
    history.hasUnstoredCursor = !isStored;
  }

  logged(event: RemoteSenderEvent): void {
    if (event.type === 'blocked') this.checkBlock(event.child, event);
    if (event.type === 'stalled') {
      this.history(event.child).steps.stall = this.step;
      this.checkStall(event.child, event);
    }
    if (event.type === 'runningAgain') {
      const { success, stall } = this.history(event.child).steps;
      if (success < stall)
        this.lie(`"runs again" is logged for ${event.child}, but none of its requests has succeeded`);
    }
  }

  look(sender: RemoteSender): void {
    const { world } = this;
    for (const { child, summary, partitions } of sender.status().links) {
      const history = this.history(child);
      const { offset = 0, sentAhead = 0 } = partitions[0] ?? {};
      const has = world.arrived(child);
      if (offset + sentAhead > has)
        this.lie(`${child} reports ${offset} + ${sentAhead} records, the target has ${has}`);
      if (summary.blockedAt !== undefined) this.checkBlock(child, summary.blockedAt);
      if (!['running', 'paused', 'unknown'].includes(summary.state)) this.checkStall(child, summary);
      const isRunning = summary.state === 'running';
      if (isRunning && history.hasFailed && !world.isRequeued(child)) {
        this.lie(`${child} is running, but its last request has failed`);
      }
      const isWaiting = world.failWrites || this.sameRemote(child).some(({ inFlight }) => inFlight > 0);
      if (isRunning && !isWaiting && has < world.records(child).length) this.checkSilence(child);
      else history.quiet = undefined;
    }
  }

  /** Checks that the sender is at most one read batch ahead of its persisted offset, which limits duplicates after a crash. */
  private checkSlab(child: string, offsets: readonly number[]): void {
    const { world } = this;
    const from = world.cursor(child);
    const to = from + SLAB_RECORDS_PER_QUEUE * world.mostQueues(child);
    const outside = offsets.find((offset) => offset < from || offset >= to);
    if (outside !== undefined) this.lie(`${child} sends record ${outside} outside of its slab, ${from} to ${to}`);
    const again = offsets.find((offset) => this.history(child).accepted.has(offset));
    if (again !== undefined && !world.isRequeued(child)) this.lie(`${child} sends the accepted record ${again} again`);
  }

  private checkStall(child: string, { state, status }: { state: string; status?: number | undefined }): void {
    const histories = SHARED.includes(state) ? this.sameRemote(child) : [this.history(child)];
    const fits = (failure: Failure) => failure.states.includes(state) && failure.status === status;
    if (!histories.some(({ failures }) => failures.some(fits))) {
      this.lie(`${child} is ${state} with status ${status}, but no current failure explains that`);
    }
  }

  private checkBlock(child: string, { offset, state }: { offset: number; state: string }): void {
    const { failures, steps } = this.history(child);
    const [first, second] = failures.filter(
      ({ offsets, states }) => offsets[0] === offset && states.includes(state) && offsets.length === 1,
    );
    const isProven = state === 'unavailable' ? second !== undefined && steps.empty > second.step : first !== undefined;
    if (!isProven) this.lie(`${child} is blocked at record ${offset} (${state}), but no answer blames that record`);
  }

  private checkSilence(child: string): void {
    const history = this.history(child);
    const nowMs = this.world.clock.now();
    history.quiet ??= { sinceMs: nowMs, looks: 0 };
    if (++history.quiet.looks > SILENCE.looks && nowMs - history.quiet.sinceMs > SILENCE.ms) {
      this.lie(`${child} is running and has unsent records, but sends nothing`);
    }
  }

  private sameRemote(child: string): History[] {
    const { links } = this.world.metadata;
    const same = [...links.values()].filter(({ remote }) => remote === links.get(child)?.remote);
    return same.map((link) => this.history(link.child));
  }

  private history(child: string): History {
    const history = this.histories.get(child) ?? new History();
    this.histories.set(child, history);
    return history;
  }

  /** Records a test failure, unless the observed sender process has already been killed. */
  private lie(text: string): void {
    if (this.world.truth === this) this.world.lie ??= [text, ...this.lines.slice(-25)].join('\n');
  }
}

/** Returns the source offsets of the records in a request. Each test payload contains its own offset. */
function offsetsOf({ pool, body, encoding }: SenderRequest): number[] {
  if (pool !== 'chunk' || body === undefined) return [];
  const text = textOf(encoding === 'zstd' ? codecs.zstd.decompress(body, undefined, 2 ** 20) : body);
  const { messages } = JSON.parse(text) as { messages: { payload: string; payload_encoding?: 'base64' }[] };
  return messages.map(({ payload, payload_encoding }) =>
    Number.parseInt(textOf(Buffer.from(payload, payload_encoding)).split(' ')[1] ?? '', 10),
  );
}
