/** Lets the follower do less while nothing changes on a topic. */

/** After this many rounds without a change, only one of `checkEvery` rounds makes a plan, or asks the standby. */
const QUIET = { plan: 3, standby: 20, checkEvery: 5 };

export class IdleBackoff {
  private rounds = 0;
  private state = '';

  beginRound(): void {
    this.rounds++;
  }

  /** `state` differs whenever something has changed that a round has to look at. */
  maySkip(step: 'plan' | 'standby', state: string): boolean {
    return this.rounds > QUIET[step] && this.rounds % QUIET.checkEvery > 0 && this.state === state;
  }

  /** Notes the state for which a plan is made. */
  planned(state: string): void {
    if (state !== this.state) this.rounds = 0;
    this.state = state;
  }

  /** The next rounds leave nothing out. */
  wake(): void {
    this.rounds = 0;
  }
}
