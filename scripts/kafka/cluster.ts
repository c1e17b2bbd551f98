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
import { freePorts } from '../free-ports.js';
import { classPathOf, KAFKA_RELEASES, type KafkaRelease, kafkaTools } from './tools.js';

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

const SETTINGS = `
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL,SASL:SASL_PLAINTEXT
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

/** How a cluster differs from the usual one. */
export interface Extras {
  /** The setup of broker 1 beside its plain listener. */
  readonly listeners?: readonly string[];
  readonly settings?: readonly string[];
  /** The oldest release runs with ZooKeeper, as it did in production. */
  readonly release?: KafkaRelease;
  /** The port of broker 1. */
  readonly port?: number;
}

const jvmOf = (classPath: string) => ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx1g', '-cp', classPath];

export async function startKafka(extras: Extras = {}): Promise<Kafka> {
  const tools = await kafkaTools();
  const { java, classPath } = tools;
  const jvm = jvmOf(extras.release === undefined ? classPath : await classPathOf(tools, extras.release));
  const hasZooKeeper = extras.release === KAFKA_RELEASES.oldest;
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-kafka-'));
  const removeFolder = () => rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  process.once('exit', removeFolder);
  const clusterId = `A${randomBytes(16).toString('base64url').slice(1)}`;
  const ports = await freePorts('first', 'controller');
  const started: ChildProcess[] = [];

  function startZooKeeper(): void {
    const file = join(folder, 'zookeeper.properties');
    const address = ['clientPortAddress=127.0.0.1', `clientPort=${ports.controller}`];
    writeFileSync(file, [...address, `dataDir=${join(folder, 'zookeeper')}`, 'admin.enableServer=false'].join('\n'));
    const main = 'org.apache.zookeeper.server.ZooKeeperServerMain';
    started.push(own(spawn(java, [...jvm, main, file], { stdio: 'ignore' })));
  }

  function rolesOf(id: number, listeners: string): string[] {
    const controller = `127.0.0.1:${ports.controller}`;
    if (hasZooKeeper)
      return [
        `broker.id=${id}`,
        `zookeeper.connect=${controller}`,
        'zookeeper.connection.timeout.ms=120000',
        `listeners=${listeners}`,
      ];
    return [
      `node.id=${id}`,
      `process.roles=broker${id === 1 ? ',controller' : ''}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.voters=1@${controller}`,
      `listeners=${listeners}${id === 1 ? `,CONTROLLER://${controller}` : ''}`,
    ];
  }

  async function addBroker(id: number): Promise<Broker> {
    const port = id === 1 ? (extras.port ?? ports.first) : (await freePorts('port')).port;
    const [file, log] = [join(folder, `${id}.properties`), join(folder, `${id}.log`)];
    const listeners = [`PLAINTEXT://127.0.0.1:${port}`, ...(id === 1 ? (extras.listeners ?? []) : [])].join();
    const lines = [...rolesOf(id, listeners), `advertised.listeners=${listeners}`, `log.dirs=${join(folder, `${id}`)}`];
    writeFileSync(file, [...lines, SETTINGS, ...(extras.settings ?? [])].join('\n'));
    if (!hasZooKeeper)
      await promisify(execFile)(java, [...jvm, 'kafka.tools.StorageTool', 'format', '-t', clusterId, '-c', file]);
    let server: ChildProcess;
    const start = async () => {
      const output = openSync(log, 'w');
      server = own(spawn(java, [...jvm, 'kafka.Kafka', file], { stdio: ['ignore', output, output] }));
      started.push(server);
      await until(
        `the start of broker ${id}`,
        () => {
          const text = readFileSync(log, 'utf8');
          if (server.exitCode !== null) throw new Error(`broker ${id} has ended at its start:\n${text.slice(-3_000)}`);
          return /Kafka Server started|\[KafkaServer id=\d+\] started/.test(text);
        },
        240,
      );
    };
    await start();
    return {
      address: `127.0.0.1:${port}`,
      signal: (signal) => void server.kill(signal),
      start,
      stop: (signal) => end(server, signal),
    };
  }

  if (hasZooKeeper) startZooKeeper();
  const first = await addBroker(1);
  const { address } = first;
  const client = own(spawn(java, [...jvmOf(classPath), 'Client', address], { stdio: ['pipe', 'pipe', 'ignore'] }));
  started.push(client);
  const answers = createInterface(client.stdout)[Symbol.asyncIterator]();
  return {
    address,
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
