/** Knows which topics of a pattern must not be loaded (see `isIdleOn`). A topic that was once in use costs no further request. */
import { messageOf } from '../../../modules/errors.js';
import type { ClassicTopics } from '../ports/index.js';
import { isIdleOn } from './classic-topics.js';

export class IdleTopics {
  private readonly known = new Map<string, 'used' | { readonly failure?: string }>();

  constructor(private readonly isNamed: (topic: string) => boolean) {}

  /** `holders` are the clusters that are known to have the topic. After a failure, only a topic that was idle stays so. */
  async has(topic: string, holders: readonly ClassicTopics[] = []): Promise<boolean> {
    const { known } = this;
    const [holder] = holders;
    const isUsed = () => known.get(topic) === 'used';
    if (holders.length > 1) known.set(topic, 'used');
    if (this.isNamed(topic) || isUsed()) return false;
    if (holder === undefined) return known.has(topic);
    const found = await isIdleOn(holder, topic).then(
      (isIdle) => (isIdle ? {} : ('used' as const)),
      (error: unknown) => (known.has(topic) ? { failure: messageOf(error) } : undefined),
    );
    if (found === undefined || isUsed()) return false;
    known.set(topic, found);
    return !isUsed();
  }

  /** Why the last look at an idle topic has failed. */
  failureOf(topic: string): string | undefined {
    const found = this.known.get(topic);
    return found === 'used' ? undefined : found?.failure;
  }

  keepOnly(topics: ReadonlySet<string>): void {
    for (const topic of this.known.keys()) if (!topics.has(topic)) this.known.delete(topic);
  }
}
