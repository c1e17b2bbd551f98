/**
 * The program of the thread that commits the changes of one folder. It is a text, so that it needs no file of its own in a bundle
 * or a single executable, and no bundler rewrites it. `thread.ts` has the types of its messages.
 *
 * The native writer of lmdb-js waits for an event loop during a transaction, and Node waits for that writer when it exits. The
 * main loop does not run again after `process.exit` or an uncaught error, so the process would hang with the write lock. Node does
 * run the loop of a worker while it ends that worker, and the native writer then finishes.
 *
 * Node can stop this program between any two statements:
 * - lmdb-js then commits the unfinished child transaction. So a read of the parent follows in strict order. That read fails while
 *   the child is open, and the failure aborts both.
 * - `transactionSync` would keep a mutex that the cleanup of lmdb-js needs. Only opening uses it, while the host's thread waits.
 */
export const THREAD_SOURCE = `
const { parentPort: port, workerData, receiveMessageOnPort } = require('node:worker_threads');
const { lmdbFile, path, options, tables, bell, isWriting, isExiting, opened, inbox } = workerData;
let root, stores;

// lmdb-js prints each failed commit, which the caller gets as an error anyway.
console.error = () => {};

port.once('message', () => {
  try {
    root = require(lmdbFile).open(path, { ...options, strictAsyncOrder: true });
    stores = tables.map(({ name, options }) => (name === undefined ? root : root.openDB(name, options)));
  } finally {
    Atomics.store(opened, 0, 1);
    Atomics.notify(opened, 0);
  }
  let last = Promise.resolve();
  inbox.on('message', (request) => {
    last = last.then(() => (request === 'close' ? root.close().then(() => inbox.close()) : writeUnlessExiting(request)));
  });
  port.postMessage({ type: 'ready' });
});
port.postMessage({ type: 'ready' });

// Each side sets its own flag before it reads the other's. So the host's exit waits for a write, or that write never begins.
async function writeUnlessExiting(request) {
  Atomics.store(isWriting, 0, 1);
  try {
    if (Atomics.load(isExiting, 0) === 0) await write(request);
    else port.postMessage({ type: 'refused', message: 'the process exits' });
  } finally {
    Atomics.store(isWriting, 0, 0);
    Atomics.notify(isWriting, 0);
  }
}

async function write(request) {
  // A process that has died during a read would keep LMDB from reusing any page.
  root.readerCheck();
  let nextId;
  const writing = root.childTransaction(() => {
    const id = root.getWriteTxnId();
    if (request.id !== id) {
      port.postMessage({ type: 'locked', id });
      request = nextRequest(request.holdMs);
    }
    // LMDB gives the id of a transaction that has changed nothing to the next one.
    if (request !== undefined) nextId = apply(request) ? id + 1 : id;
  });
  root.ifNoExists('any', () => {}).catch((error) => error.commitError?.catch(() => {}));
  let reply;
  try {
    await writing;
    reply = { type: 'committed', nextId };
  } catch (error) {
    const cause = (await error.commitError?.catch((cause) => cause)) ?? error;
    reply = { type: error.commitError ? 'failed' : 'refused', message: cause.message, code: cause.code };
  }
  if (request !== undefined) port.postMessage(reply);
}

function nextRequest(waitMs) {
  for (;;) {
    const rings = Atomics.load(bell, 0);
    const received = receiveMessageOnPort(inbox);
    if (received !== undefined) return received.message;
    if (Atomics.load(isExiting, 0) === 1 || Atomics.wait(bell, 0, rings, waitMs) === 'timed-out') return undefined;
  }
}

function apply({ changes, bytes }) {
  let hasChanged = false;
  for (let at = 0, offset = 0; at < changes.length; ) {
    const table = changes[at++];
    const { encoding, keyEncoding } = tables[table].options;
    const key = keyEncoding === 'binary' ? Buffer.from(changes[at++], 'latin1') : changes[at++];
    const value = changes[at++];
    if (value === undefined) hasChanged = stores[table].removeSync(key) || hasChanged;
    else {
      stores[table].putSync(key, encoding === 'binary' ? bytes.subarray(offset, (offset += value)) : value);
      hasChanged = true;
    }
  }
  return hasChanged;
}
`;
