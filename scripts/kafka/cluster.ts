/** Starts Kafka brokers and Kafka's Java client on loopback. They end with this process. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePorts } from '../real-brokers/ports.js';
import { kafkaTools } from './tools.js';

export interface Broker {
  readonly address: string;
  /** SIGSTOP hangs the broker with its connections open, and SIGCONT lets it go on. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void;
  start(): Promise<void>;
  stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void>;
}

export interface Kafka {
  /** The address of broker 1, which is also the controller. */
  readonly address: string;
  readonly node: string;
  /** The data of broker 1. */
  readonly dataFolder: string;
  readonly first: Broker;
  addBroker(id: number): Promise<Broker>;
  /** Runs a command of Client.java. */
  call(command: string, topic: string, options?: Readonly<Record<string, string | number | boolean>>): Promise<string>;
  stop(): Promise<void>;
}

const children = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});

/** Kills the child when this process exits. */
export function own<Child extends ChildProcess>(child: Child): Child {
  children.add(child);
  return child.once('exit', () => children.delete(child));
}

export async function end(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  if (child.kill(signal)) await once(child, 'exit');
}

/** Throws if the condition does not hold within the time. */
export async function until(what: string | (() => string), isTrue: () => Promise<boolean> | boolean, seconds = 120) {
  for (const limitMs = Date.now() + seconds * 1_000; !(await isTrue()); await sleep(100)) {
    if (Date.now() > limitMs) throw new Error(`waited ${seconds} s for ${typeof what === 'string' ? what : what()}`);
  }
}

const SETTINGS = `controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
auto.create.topics.enable=false
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
broker.session.timeout.ms=20000
log.cleaner.dedupe.buffer.size=8000000
log.index.size.max.bytes=100000`;

/** What broker 1 has beside its plain listener. */
export interface Extras {
  readonly listeners: readonly string[];
  readonly settings: readonly string[];
}

export async function startKafka(extras: Extras = { listeners: [], settings: [] }): Promise<Kafka> {
  const { java, classPath, node } = await kafkaTools();
  const jvm = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx1g', '-cp', classPath];
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-kafka-'));
  const removeFolder = () => rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  process.once('exit', removeFolder);
  const clusterId = `A${randomBytes(16).toString('base64url').slice(1)}`;
  const ports = await freePorts('first', 'controller');
  const started: ChildProcess[] = [];

  async function addBroker(id: number): Promise<Broker> {
    const port = id === 1 ? ports.first : (await freePorts('port')).port;
    const [file, log] = [join(folder, `${id}.properties`), join(folder, `${id}.log`)];
    const listeners = [`PLAINTEXT://127.0.0.1:${port}`, ...(id === 1 ? extras.listeners : [])].join();
    const lines = [
      `node.id=${id}`,
      `process.roles=broker${id === 1 ? ',controller' : ''}`,
      `controller.quorum.voters=1@127.0.0.1:${ports.controller}`,
      `listeners=${listeners}${id === 1 ? `,CONTROLLER://127.0.0.1:${ports.controller}` : ''}`,
      `advertised.listeners=${listeners}`,
      `log.dirs=${join(folder, `${id}`)}`,
    ];
    writeFileSync(file, [...lines, SETTINGS, ...extras.settings].join('\n'));
    await promisify(execFile)(java, [...jvm, 'kafka.tools.StorageTool', 'format', '-t', clusterId, '-c', file]);
    let server: ChildProcess;
    const start = async () => {
      const output = openSync(log, 'w');
      server = own(spawn(java, [...jvm, 'kafka.Kafka', file], { stdio: ['ignore', output, output] }));
      started.push(server);
      await until(`the start of broker ${id}`, () => {
        const text = readFileSync(log, 'utf8');
        if (server.exitCode !== null) throw new Error(`broker ${id} has ended at its start:\n${text.slice(-3_000)}`);
        return text.includes('Kafka Server started');
      });
    };
    await start();
    return {
      address: `127.0.0.1:${port}`,
      signal: (signal) => void server.kill(signal),
      start,
      stop: (signal) => end(server, signal),
    };
  }

  const first = await addBroker(1);
  const { address } = first;
  const client = own(spawn(java, [...jvm, 'Client', address], { stdio: ['pipe', 'pipe', 'ignore'] }));
  started.push(client);
  const answers = createInterface(client.stdout)[Symbol.asyncIterator]();
  return {
    address,
    node,
    dataFolder: join(folder, '1'),
    first,
    addBroker,
    async call(command, topic, options = {}) {
      const line = [command, topic, ...Object.entries(options).map((pair) => pair.join('='))].join(' ');
      client.stdin.write(`${line}\n`);
      const { value = 'the Java client has ended' } = await answers.next();
      if (!value.startsWith('ok ')) throw new Error(`${line}: ${value}`);
      return value.slice('ok '.length);
    },
    async stop() {
      await Promise.all(started.map((child) => end(child)));
      removeFolder();
    },
  };
}
