import { messageOf } from '../../modules/errors.js';
import { within } from '../../platform/index.js';
import type { ClusterMembers, MemberAnswers, MemberQuestion, MemberRelease } from '../ports/index.js';
import type { SenderParts } from './parts.js';

/** Sends queries to the cluster members, including this node. A standalone node queries only itself. */
export class Members {
  constructor(
    private readonly parts: Pick<SenderParts, 'node' | 'clock'>,
    private readonly cluster: ClusterMembers | undefined,
    readonly answer: (question: MemberQuestion) => Promise<unknown>,
  ) {}

  get names(): readonly string[] {
    return this.cluster?.names() ?? [this.parts.node];
  }

  async releases(): Promise<readonly MemberRelease[] | { readonly error: string }> {
    return this.cluster?.releases().catch((error: unknown) => ({ error: messageOf(error) })) ?? [];
  }

  askAll<Type extends MemberQuestion['type']>(question: Extract<MemberQuestion, { readonly type: Type }>, ms: number) {
    return Promise.all(this.names.map(async (name) => ({ name, answer: await this.ask<Type>(name, question, ms) })));
  }

  /** Returns undefined if the member does not answer within `ms`. */
  async ask<Type extends MemberQuestion['type']>(
    member: string,
    question: Extract<MemberQuestion, { readonly type: Type }>,
    ms: number,
  ): Promise<MemberAnswers[Type] | undefined> {
    const { node, clock } = this.parts;
    const answer = await within(clock, ms, async (signal) =>
      member === node ? this.answer(question) : this.cluster?.ask(member, question, signal),
    ).catch(() => 'late');
    return answer === 'late' ? undefined : (answer as MemberAnswers[Type]);
  }
}
