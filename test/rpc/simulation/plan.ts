import { below, between, chance, pick } from '../../../sim/simulator/index.ts'
import type { Random } from '../../../src/platform/base/index.ts'

export type Kind = 'unary' | 'download' | 'upload' | 'chat'

/** The plan of one call: its shape, and the behaviour of caller and handler. */
export interface CallPlan {
  readonly id: number
  readonly kind: Kind
  readonly idempotent: boolean
  readonly atMs: number
  readonly timeoutMs: number
  readonly streamTimeoutMs: number
  readonly argsBytes: number
  readonly resultBytes: number
  /** Messages that handler and caller send, where they send any. */
  readonly messages: number
  readonly messageBytes: number
  /** Pauses of the handler, of the caller's source and of its reader, ms. */
  readonly handlerPauseMs: number
  readonly sourcePauseMs: number
  readonly readerPauseMs: number
  /** The caller aborts so long after the call; undefined: never. */
  readonly abortAfterMs: number | undefined
  /** Number of messages after which a side stops or fails. Undefined for never. */
  readonly readerStopsAfter: number | undefined
  readonly handlerStopsAfter: number | undefined
  readonly handlerFailsAfter: number | undefined
  readonly sourceFailsAfter: number | undefined
  /** How the handler fails: an error for callers, or one of its own. */
  readonly failure: 'typed' | 'plain'
  /** True if the handler reacts to its abort signal. */
  readonly attentive: boolean
  /** The caller awaits a stream as if it were a value, and reads nothing. */
  readonly unread: boolean
}

const KIND_SHARES: readonly Kind[] = [
  'unary',
  'unary',
  'unary',
  'unary',
  'download',
  'download',
  'upload',
  'chat',
]

function drawCall(random: Random, id: number, spanMs: number): CallPlan {
  const kind = pick(random, KIND_SHARES)
  const some = (share: number, max: number): number | undefined =>
    chance(random, share) ? below(random, max) : undefined
  const messages = below(random, 7)
  const heavy = chance(random, 0.05)
  return {
    id,
    kind,
    idempotent: chance(random, 0.4),
    atMs: between(random, 0, spanMs),
    timeoutMs: pick(random, [15, 40, 80, 150, 300, 300]),
    streamTimeoutMs: pick(random, [60, 200, 500]),
    argsBytes: size(random, 0.07),
    resultBytes: size(random, 0.07),
    messages,
    messageBytes: heavy ? pick(random, [60_000, 90_000, 110_000]) : below(random, 200),
    handlerPauseMs: pick(random, [0, 0, 1, 5, 30, 100]),
    sourcePauseMs: pick(random, [0, 0, 1, 10]),
    readerPauseMs: pick(random, [0, 0, 1, 10, 30]),
    abortAfterMs: chance(random, 0.2) ? between(random, 0, 60) : undefined,
    readerStopsAfter: some(0.15, messages + 1),
    handlerStopsAfter: some(0.15, messages + 1),
    handlerFailsAfter: some(0.15, messages + 1),
    sourceFailsAfter: some(0.1, messages + 1),
    failure: pick(random, ['typed', 'plain']),
    attentive: chance(random, 0.5),
    unread: chance(random, 0.05),
  }
}

/** In two fragments, two whole ones, and three. */
const LARGE_BYTES = [66_000, 70_000, 131_072, 140_000]

/** Small mostly; in fragments in a share of the cases. */
function size(random: Random, large: number): number {
  return chance(random, large) ? pick(random, LARGE_BYTES) : below(random, 300)
}

export type Fault =
  | {
      readonly type: 'reset' | 'stall' | 'cut short' | 'swallow'
      readonly atMs: number
      readonly lastsMs: number
    }
  | {
      readonly type: 'drain' | 'crash' | 'silence'
      readonly atMs: number
      readonly lastsMs: number
      readonly server: number
    }

function drawFault(random: Random, spanMs: number, servers: number): Fault {
  const type = pick(random, [
    'reset',
    'reset',
    'stall',
    'stall',
    'cut short',
    'swallow',
    'drain',
    'crash',
    'silence',
  ])
  const [atMs, lastsMs] = [between(random, 0, spanMs), between(random, 1, 200)]
  return { type, atMs, lastsMs, server: below(random, servers) } as Fault
}

/** All random choices of one seed, made before the run. */
export interface RunPlan {
  readonly servers: number
  readonly spanMs: number
  readonly calls: readonly CallPlan[]
  readonly faults: readonly Fault[]
  readonly maxInFlight: number
  readonly maxInFlightTotal: number
  /** Of connections; 0: they do not retire. */
  readonly maxConnectionAgeMs: number
  /** Unsent bytes above which a server stops reading. */
  readonly pauseReadingBytes: number
  readonly streamStallMs: number
  readonly retries: number
  /** Time at which the client is closed with calls in flight. Undefined for never. */
  readonly closeAtMs: number | undefined
}

export function drawRun(random: Random): RunPlan {
  const servers = 1 + below(random, 3)
  const spanMs = pick(random, [5, 50, 150])
  const count = 3 + below(random, 6)
  return {
    servers,
    spanMs,
    calls: Array.from({ length: count }, (_, id) => drawCall(random.split(`call-${id}`), id, spanMs)),
    faults: Array.from({ length: below(random, 4) }, (_, i) =>
      drawFault(random.split(`fault-${i}`), 2 * spanMs, servers),
    ),
    maxInFlight: pick(random, [1, 2, 4, 1024]),
    maxInFlightTotal: pick(random, [1, 3, 1024, 1024]),
    maxConnectionAgeMs: pick(random, [0, 0, 0, 20, 80]),
    pauseReadingBytes: pick(random, [1024, 64 * 1024, 1024 * 1024]),
    streamStallMs: pick(random, [50, 60_000]),
    retries: pick(random, [0, 2, 2, 4]),
    closeAtMs: chance(random, 0.04) ? between(random, 0, spanMs) : undefined,
  }
}
