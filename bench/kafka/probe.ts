/** Is loaded before a measured program. It answers each line of input with the program's figures since its first statement. */
import pg from 'pg';

export interface Figures {
  readonly cpuMs: number;
  readonly transactions: number;
  readonly peakBytes: number;
}

let start: NodeJS.CpuUsage | undefined;
let transactions = 0;
const inTransaction = new WeakSet<pg.Client>();
pg.Client.prototype.query = new Proxy(pg.Client.prototype.query, {
  apply(query, client: pg.Client, given: [string | pg.QueryConfig]) {
    start ??= process.cpuUsage();
    const text = typeof given[0] === 'string' ? given[0] : given[0].text;
    if (!inTransaction.has(client)) transactions++;
    if (text.startsWith('begin')) inTransaction.add(client);
    if (text === 'commit' || text === 'rollback') inTransaction.delete(client);
    return Reflect.apply(query, client, given);
  },
});

process.stdin.on('data', () => {
  const { user, system } = process.cpuUsage(start);
  const peakBytes = process.resourceUsage().maxRSS * 1024;
  console.log(JSON.stringify({ cpuMs: (user + system) / 1_000, transactions, peakBytes } satisfies Figures));
});
