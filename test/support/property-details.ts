import * as fc from 'fast-check';

/** Runs a property, and returns its result instead of throwing a failure. */
export async function detailsOf<Values>(property: fc.Property<Values>, parameters: fc.Parameters<Values>) {
  const runs: fc.RunDetails<Values>[] = [];
  const plugin: fc.Plugin<Values> = () => ({ onAllRunsComplete: (details) => void runs.push(details) });
  await fc.assert(property, { ...parameters, noDefaultPlugins: true, plugins: [plugin] });
  const [details] = runs;
  if (details === undefined) throw new Error('fast-check has reported no run');
  return details;
}
