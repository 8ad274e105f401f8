// The rows of the benchmark. `stack` is a file in stacks/, which exports `dial({ url, address, options })` and
// perhaps `serve({ url, directory, options })`. `serve` resolves with the address, and `dial` with `call(id)`.
import { CONNECTIONS, SLOTS } from './work.js'

/** The default timeouts of fenbu. The peers and the guard have none, and get the same. */
export const TIMEOUT_MS = { rpc: 1_000, request: 30_000, transaction: 30_000, workflow: 30_000 }

const QUEUED = { maxConcurrent: SLOTS, maxQueued: 50 }
const SHORT_WAIT = { ...QUEUED, maxWaitMs: TIMEOUT_MS.rpc / 2 }
/** Fewer calls than the provider finishes in `maxWaitMs`. */
const SHORT_QUEUE = { ...SHORT_WAIT, maxQueued: 8 }
/** Round trips set its capacity, so a compensation holds a connection about as long as the action does. */
const SHORT_SAGA = { kind: 'saga', roundTripMs: 100 }
const WRAPPED_SAGA = { ...SHORT_SAGA, isWrapped: true }

const rpc = { group: 'RPC behind a pool', stack: 'rpc', slots: SLOTS, timeoutMs: TIMEOUT_MS.rpc }
const guard = { group: 'bulkhead with a queue', stack: 'guard', slots: SLOTS, timeoutMs: TIMEOUT_MS.rpc }
const request = { group: 'queue requests', stack: 'request', slots: SLOTS, timeoutMs: TIMEOUT_MS.request }
const transaction = {
  group: 'transactions',
  stack: 'transaction',
  slots: CONNECTIONS,
  timeoutMs: TIMEOUT_MS.transaction,
}
const workflow = {
  stack: 'workflow',
  slots: SLOTS,
  timeoutMs: TIMEOUT_MS.workflow,
  group: 'workflows',
  hasTarget: true,
}
const plainPool = { ...transaction, stack: 'plain-pool' }

/** `hasTarget` marks the settings that the manual recommends, and the defaults of RPC, requests, workflows and transactions. */
export const CASES = {
  rpc: {
    ...rpc,
    settings: 'fenbu, provider `bulkhead`',
    options: { bulkhead: SHORT_QUEUE },
    hasTarget: true,
  },
  'rpc-defaults': { ...rpc, settings: 'fenbu, defaults', hasTarget: true },
  nestjs: { ...rpc, stack: 'nestjs', settings: 'NestJS over TCP, defaults' },
  bulkhead: { ...guard, settings: 'fenbu, `maxWaitMs`', options: SHORT_WAIT, hasTarget: true },
  'bulkhead-defaults': { ...guard, settings: 'fenbu, defaults', options: QUEUED },
  request: {
    ...request,
    settings: 'fenbu, `expiresMs`',
    options: { expiresMs: TIMEOUT_MS.request / 2 },
    hasTarget: true,
  },
  'request-defaults': { ...request, settings: 'fenbu, defaults', hasTarget: true },
  start: { ...workflow, settings: 'fenbu, `start`, defaults', options: { kind: 'start', roundTripMs: 100 } },
  signal: {
    ...workflow,
    settings: 'fenbu, `signal`, defaults',
    options: { kind: 'signal', roundTripMs: 100 },
  },
  local: {
    ...transaction,
    settings: 'fenbu, one database, defaults',
    options: { kind: 'local' },
    hasTarget: true,
  },
  xa: { ...transaction, settings: 'fenbu, XA, defaults', options: { kind: 'xa' }, hasTarget: true },
  saga: { ...transaction, settings: 'fenbu, saga, defaults', options: { kind: 'saga' }, hasTarget: true },
  'short-saga': {
    ...transaction,
    settings: 'fenbu, short saga, defaults',
    options: SHORT_SAGA,
    hasTarget: true,
  },
  'wrapped-saga': {
    ...transaction,
    settings: 'fenbu, short wrapped saga, `bulkhead`',
    options: {
      ...WRAPPED_SAGA,
      bulkhead: { ...QUEUED, maxConcurrent: CONNECTIONS, maxWaitMs: TIMEOUT_MS.transaction / 2 },
    },
    hasTarget: true,
  },
  'wrapped-saga-defaults': {
    ...transaction,
    settings: 'fenbu, short wrapped saga, defaults',
    options: WRAPPED_SAGA,
    hasTarget: true,
  },
  pool: {
    ...plainPool,
    settings: 'plain pool, `connectionTimeoutMillis`',
    options: { connectionTimeoutMillis: TIMEOUT_MS.transaction / 2 },
  },
  'pool-defaults': { ...plainPool, settings: 'plain pool, defaults' },
}
