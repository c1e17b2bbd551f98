/** What the repair of a direction will send, and what can follow. It is complete before the first send. */
import { type Consequence, Consequences, type CountedConsequence } from '../decide/index.js';

export interface ShownPlan {
  readonly messages: number;
  /** Those of them that are sent only after a confirmation. */
  readonly unconfirmed: number;
  readonly consequences: readonly CountedConsequence[];
}

export class RepairPlan implements ShownPlan {
  messages = 0;
  unconfirmed = 0;
  isConfirmed = false;
  private readonly counted = new Consequences();

  get consequences(): readonly CountedConsequence[] {
    return this.counted.all;
  }

  add(consequences: readonly Consequence[], messages: number): void {
    this.messages += messages;
    if (consequences.some(({ needsConfirmation }) => needsConfirmation)) this.unconfirmed += messages;
    for (const one of consequences) this.counted.add(one, messages);
  }

  /** A confirmation covers only the kinds of harm that the plan has shown. */
  whyUnconfirmed(consequences: readonly Consequence[]): string | undefined {
    const harms = consequences.filter(({ needsConfirmation }) => needsConfirmation);
    if (harms.some((one) => this.counted.like(one) === undefined))
      return 'what can follow from them has changed since it was shown. Repeat the command';
    if (harms.length === 0 || this.isConfirmed) return undefined;
    return 'they need a confirmation. To send them anyway, repeat the command in a terminal, or add --yes';
  }
}
