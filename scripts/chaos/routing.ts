/** Starts a Node process with the routing table of `routes.mjs`. */

/** Maps the ports of clusters to those of their relays. */
export type Routes = Readonly<Record<number, number>>;

/** Returns the first arguments of `node`, and the environment. Without routes, the process connects directly. */
export function routing(routes: Routes | undefined): {
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
} {
  if (routes === undefined) return { args: [], env: process.env };
  const env = { ...process.env, CHAOS_ROUTES: JSON.stringify(routes) };
  return { args: ['--import', new URL('routes.mjs', import.meta.url).href], env };
}
