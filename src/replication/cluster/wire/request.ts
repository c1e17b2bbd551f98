/** Writes and reads the envelope of a request. The receiver checks the content of each job by itself. */
import {
  checkInteger,
  checkList,
  checkObject,
  checkVersion,
  IsthmusError,
  messageOf,
  refuseArgument,
  show,
} from '../../../modules/errors.js';
import { checkCount } from '../../send-queue/internal.js';
import type { ClusterRequest } from '../options.js';
import type { Job, LoadedJob } from './jobs.js';
import { checkJsonSize } from './json-size.js';

/** The version of requests and responses. A new field or kind of job needs no new version. */
export const WIRE_VERSION = 1;

export const MAX_HEADER_LENGTH = 2 ** 25;
/** Enough for a topic with 65,536 segments, and little enough for a heap of 256 MB. */
const MAX_PARSED_BYTES = 144 * 2 ** 20;
export const MAX_JOBS = 2 ** 12;
export const MAX_BATCHES = 2 ** 20;
/** A request has at most 16,384 runs with batches. A job that passes a skipped batch has one run for each segment of the receiver. */
const MAX_RUNS = 2 ** 17;

interface Header {
  readonly version: number;
  /** The cluster that the sender means to reach. */
  readonly to: string;
  /** Each job counts its batches, so that a reader can pass a job of an unknown kind. */
  readonly jobs: readonly (Job & { readonly batches?: number })[];
}

export function formatRequest<Data>(
  from: string,
  to: string,
  loaded: readonly LoadedJob<Data>[],
): ClusterRequest<Data> {
  const jobs = loaded.map(({ job, batches }) => (batches.length === 0 ? job : { ...job, batches: batches.length }));
  const header: Header = { version: WIRE_VERSION, to, jobs };
  const all: Data[] = [];
  for (const { batches } of loaded) for (const batch of batches) all.push(batch);
  return { from, header: JSON.stringify(header), batches: all };
}

/** Throws `invalidArgument` for a malformed request, a later version or another cluster, and `tooLarge` beyond the limits. */
export function parseRequest<Data>(request: ClusterRequest<Data>, cluster: string): LoadedJob<Data>[] {
  checkObject('the request', request);
  const { from, batches } = request;
  if (typeof from !== 'string' || from === '' || from === cluster) {
    refuseArgument('`from` of the request', from, 'the name of another cluster');
  }
  checkList('`batches` of the request', batches);
  checkCount('batches', batches.length, MAX_BATCHES);
  const { jobs } = parseHeader(request.header, cluster);

  let taken = 0;
  const loaded = jobs.map((job, i) => {
    checkObject(`jobs[${i}]`, job);
    const { kind } = job;
    if (typeof kind !== 'string') refuseArgument(`jobs[${i}].kind`, kind, 'a text');
    const start = taken;
    taken += checkInteger(`jobs[${i}].batches`, job.batches ?? 0);
    return { job, batches: batches.slice(start, taken) };
  });
  checkWork(jobs);
  if (taken !== batches.length) {
    const found = `the request has ${batches.length} batches, and its header names ${taken}`;
    throw new IsthmusError('invalidArgument', `${found}: the transport must carry all batches`);
  }
  const lost = batches.findIndex((batch) => batch === undefined || batch === null);
  if (lost >= 0) refuseArgument(`batches[${lost}]`, batches[lost], 'a batch');
  return loaded;
}

function checkWork(jobs: readonly Job[]): void {
  let runs = 0;
  for (const job of jobs) if (job.kind === 'store' && Array.isArray(job.runs)) runs += job.runs.length;
  checkCount('runs', runs, MAX_RUNS);
  // Such a job can read all names. A sender asks one such question at a time.
  for (const asked of ['listGenerations', 'changes']) {
    checkCount(`jobs ${asked}`, jobs.filter(({ kind }) => kind === asked).length, 1);
  }
}

function parseHeader(text: string, cluster: string): Header {
  if (typeof text === 'string') checkCount('characters in its header', text.length, MAX_HEADER_LENGTH);
  const header = parseVersioned('`header` of the request', text) as Header;
  if (header.to !== cluster) {
    const found = `the request is for the cluster ${show(header.to)}, and has reached ${show(cluster)}`;
    throw new IsthmusError('invalidArgument', `${found}: check the address that the sender uses`);
  }
  checkList('the jobs of the request', header.jobs);
  checkCount('jobs', header.jobs.length, MAX_JOBS);
  return header;
}

/** Reads the JSON text of a header or a response, and checks its version. Its values may take `extraBytes` more than is usual. */
export function parseVersioned(name: string, text: string, extraBytes = 0): object {
  if (typeof text !== 'string') refuseArgument(name, text, 'the unchanged text from the other cluster');
  checkJsonSize(name, text, MAX_PARSED_BYTES + extraBytes);
  let value: { readonly version?: unknown };
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new IsthmusError('invalidArgument', `${name} is ${show(text)}: must be JSON (${messageOf(cause)})`, {
      cause,
    });
  }
  checkObject(name, value);
  checkVersion(name, checkInteger(`the version in ${name}`, value.version, 1), WIRE_VERSION, 'invalidArgument');
  return value;
}
