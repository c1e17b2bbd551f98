/** Runs some parties in each order of their steps. It waits by timers, so use it on a virtual clock. */

/** Runs `act` when it is the turn of the party. A step that repeats the one before it is a retry, and belongs to that step. */
export type Step = <T>(name: string, act: () => Promise<T>) => Promise<T>;

type Party = (step: Step) => Promise<unknown>;
/** `afterStep` gets the steps so far, at a moment at which each party has ended or waits for its turn. */
type Interleave = (
  parties: readonly Party[],
  afterStep: (steps: readonly string[]) => void,
) => Promise<readonly PromiseSettledResult<unknown>[]>;

interface Choice {
  chosen: number;
  readonly among: number;
}

/** Calls `run` once for each order, and returns their number. `run` must begin with the same state each time. */
export async function allOrders(run: (interleave: Interleave) => Promise<void>): Promise<number> {
  const choices: Choice[] = [];
  for (let orders = 1; ; orders++) {
    let depth = 0;
    const choose = (among: number) => {
      const choice = choices[depth] ?? { chosen: 0, among };
      choices[depth++] = choice;
      return choice.chosen;
    };
    await run((parties, afterStep) => interleave(parties, afterStep, choose));
    choices.length = choices.findLastIndex(({ chosen, among }) => chosen + 1 < among) + 1;
    const last = choices.at(-1);
    if (last === undefined) return orders;
    last.chosen++;
  }
}

async function interleave(...[parties, afterStep, choose]: [...Parameters<Interleave>, (among: number) => number]) {
  const running = parties.map(start);
  const steps: string[] = [];
  for (;;) {
    do await new Promise((resolve) => setTimeout(resolve, 50));
    while (running.some(({ hasEnded, waiting }) => !hasEnded && waiting.length === 0));
    afterStep(steps);
    const ready = running.filter(({ waiting }) => waiting.length > 0);
    if (ready.length === 0) return Promise.allSettled(running.map(({ result }) => result));
    const next = ready[choose(ready.length)]?.waiting.shift();
    if (next === undefined) throw new Error(`the same choices have led to another state:\n${steps.join('\n')}`);
    steps.push(next.name);
    next.go();
  }
}

function start(party: Party, index: number) {
  const waiting: { readonly name: string; readonly go: () => void }[] = [];
  let previous: string | undefined;
  const result = party(async (name, act) => {
    if (name !== previous) await new Promise<void>((go) => waiting.push({ name: `party ${index}: ${name}`, go }));
    previous = name;
    return act();
  });
  const running = { waiting, result, hasEnded: false };
  const end = () => {
    running.hasEnded = true;
  };
  result.then(end, end);
  return running;
}
