/** The address of running clients: a load balancer, and the program that switches it. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { loadBalancer } from '../../../../scripts/real-brokers/gateways.js';

/** The address leads to the source at first, and exists until the end of the test. */
export async function openAddress(source: Cluster, destination: Cluster) {
  const portOf = ({ serviceUrl }: Cluster) => Number(new URL(serviceUrl).port);
  const targets: Record<string, number[]> = { source: [portOf(source)], destination: [portOf(destination)] };
  let balancer = await loadBalancer(() => [portOf(source)]);
  const { port } = balancer;
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-address-'));
  const address = {
    url: `pulsar://127.0.0.1:${port}`,
    program: join(folder, 'switch $it.mjs'),
    calls: [] as { to: string; atMs: number }[],
    /** What the program does, by its argument, in place of switching. */
    faults: {} as Record<string, 'nothing' | 'fail'>,
  };
  const control = createServer(async ({ url = '' }, response) => {
    const to = url.slice(1);
    address.calls.push({ to, atMs: Date.now() });
    if (address.faults[to] === undefined) {
      balancer.close();
      balancer = await loadBalancer(() => targets[to] ?? [], { port });
    }
    response.writeHead(address.faults[to] === 'fail' ? 500 : 200).end();
  });
  await once(control.listen(0, '127.0.0.1'), 'listening');
  const request = `fetch('http://127.0.0.1:${(control.address() as AddressInfo).port}/' + process.argv[2])`;
  writeFileSync(address.program, `#!${process.execPath}\nprocess.exit((await ${request}).ok ? 0 : 1);\n`, {
    mode: 0o700,
  });
  onTestFinished(() => {
    for (const server of [balancer, control]) server.close();
    rmSync(folder, { recursive: true });
  });
  return address;
}
