import { isFenbuError, type Outcome, shownError } from '../../platform/base/index.ts'
import { isConnectionLimit } from '../../sql/connection/index.ts'
import type { Backend, Version, Write } from '../backends/backend.ts'
import {
  decodeRecord,
  type Ending,
  encodeRecord,
  endRecord,
  isTombstone,
  type SessionRecord,
  sessionError,
  TOMBSTONE_MS,
  tombstone,
} from '../core/index.ts'
import type { Environment } from '../environment.ts'

/** Stands in for a record that cannot be decoded. */
export const UNREADABLE: SessionRecord = tombstone(0)

/** Stands in for the lifetime of a key of connect-redis that has none: 400 days. Browsers keep no cookie for longer. */
export const LEGACY_LIFETIME_MS_MAX: number = 400 * 86_400_000

/** A record with the version under which it was read or written. */
export interface Versioned {
  readonly version: Version
  readonly record: SessionRecord
}

/** Computes the next record from the current one. Returns `current` itself to write nothing, and undefined to refuse. */
export type Transition = (
  current: SessionRecord | undefined,
  nowMs: number,
) => SessionRecord | undefined | Promise<SessionRecord | undefined>

/** Typed access to a back end: decodes its rows, runs the compare-and-set loop, and gives its failures one error code. */
export class Records {
  readonly backend: Backend
  readonly environment: Environment
  readonly #timeoutMs: number
  /** The last queued write of each key. Writes of one process run in order instead of defeating each other's attempts. */
  readonly #queues = new Map<string, Promise<unknown>>()
  conflicts = 0
  writes = 0

  constructor(backend: Backend, timeoutMs: number, environment: Environment) {
    this.environment = environment
    this.backend = backend
    this.#timeoutMs = timeoutMs
  }

  /** `ifInvalid` stands in for a record that cannot be decoded; without it the read fails. */
  async read(key: string, ifInvalid?: SessionRecord): Promise<Versioned | undefined> {
    const row = await this.backend.read(key).catch((cause) => this.fail(cause, 'not-executed'))
    if (row === undefined) return undefined
    try {
      return { version: row.version, record: decodeRecord(row.text) }
    } catch (error) {
      if (ifInvalid === undefined) throw error
      return { version: row.version, record: ifInvalid }
    }
  }

  /** Reads a key after the writes to it that this process has begun. The work of `inOrder` would wait for itself here. */
  readAfterWrites(key: string): Promise<Versioned | undefined> {
    // The caller of a write gets its failure. A store that refuses writes may still serve the read.
    const read = (): Promise<Versioned | undefined> => this.read(key)
    return this.#queues.get(key)?.then(read, read) ?? read()
  }

  /**
   * Applies `transition` atomically and returns the result, or undefined if it refuses. The first attempt assumes that the key is
   * still as `expected`, so a write without a conflict takes one round trip.
   */
  async update(
    key: string,
    expected: Versioned | undefined,
    transition: Transition,
    whenFull?: Write['whenFull'],
  ): Promise<Versioned | undefined> {
    const deadlineMs = this.environment.monotonicMs() + this.#timeoutMs
    for (let current = expected, attempt = 0; ; attempt++) {
      const nowMs = this.environment.nowMs()
      const record = await transition(current?.record, nowMs)
      if (record === undefined) return undefined
      if (record === current?.record) return current

      const version = await this.#write(key, current, record, nowMs, whenFull)
      if (version !== undefined) return { version, record }

      this.conflicts++
      if (attempt > 0 && this.environment.monotonicMs() >= deadlineMs)
        this.fail(`other writes to the same session kept winning for ${this.#timeoutMs} ms`, 'not-executed')
      if (attempt > 0) await this.environment.backOff(attempt)
      current = await this.read(key)
    }
  }

  /** Reads a key and applies `transition` to it, after the earlier writes of this process. */
  change(key: string, transition: Transition, whenFull?: Write['whenFull']): Promise<Versioned | undefined> {
    return this.inOrder(key, async () =>
      this.update(key, await this.read(key, UNREADABLE), transition, whenFull),
    )
  }

  /** Replaces any record by a tombstone. With `retainMs`, that is kept for so long, and stored even in a full store. */
  async end(key: string, retainMs?: number, ending?: Ending): Promise<void> {
    const end: Transition = (current, nowMs) => endRecord(current, nowMs + (retainMs ?? TOMBSTONE_MS), ending)
    await this.change(key, end, retainMs === undefined ? undefined : 'force')
  }

  /**
   * Replaces a record of the user by a tombstone, and returns the record that it has found. That includes one that has
   * expired, which may be live where a clock is behind, and an unreadable one, which may be live for a later version.
   */
  endIfOwned(key: string, expected: Versioned, userKey: string): Promise<SessionRecord | undefined> {
    return this.inOrder(key, async () => {
      let replaced: SessionRecord | undefined
      await this.update(key, expected, (current, nowMs) => {
        replaced = current
        const isOwned = current === UNREADABLE || current?.owner?.key === userKey
        return isOwned ? endRecord(current, nowMs + TOMBSTONE_MS) : current
      })
      return replaced
    })
  }

  /** Runs `work` after the earlier writes of this process to the key. */
  inOrder<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const previous = this.#queues.get(key)
    // While the store hangs, the writes behind a failed one fail with it instead of each waiting for its own timeout.
    const afterFailure = (error: unknown): Promise<Result> =>
      isFenbuError(error, 'SESSION_STORE_UNAVAILABLE') && !isFenbuError(error.cause, 'ENGINE_REFUSED')
        ? this.fail(error.cause, 'not-executed')
        : work()
    const result = previous ? previous.then(work, afterFailure) : work()
    const dequeue = (): void => void (this.#queues.get(key) === result && this.#queues.delete(key))
    this.#queues.set(key, result)
    result.then(dequeue, dequeue)
    return result
  }

  keysOf(user: string): Promise<readonly string[]> {
    return this.backend.keysOf(user).catch((cause) => this.fail(cause, 'not-executed'))
  }

  fail(cause: unknown, outcome: Outcome): never {
    throw unavailable(this.backend.name, cause, outcome)
  }

  async #write(
    key: string,
    current: Versioned | undefined,
    record: SessionRecord,
    nowMs: number,
    whenFull: Write['whenFull'] = whenFullOf(current?.record, record),
  ): Promise<Version | undefined> {
    const [before, owner] = [current?.record.owner, record.owner]
    const write = {
      text: encodeRecord(record),
      ttlMs: Math.max(record.expiresAtMs, record.retainUntilMs, nowMs + 1) - nowMs,
      user: owner?.key,
      indexTtlMs:
        owner === undefined || owner === before ? undefined : Math.max(1, owner.indexedUntilMs - nowMs),
      formerUser: before?.key === owner?.key ? undefined : before?.key,
      isFinal: isTombstone(record),
      whenFull,
    }
    this.writes++
    return this.backend
      .write(key, current?.version, write)
      .catch((cause) => this.fail(cause, isFenbuError(cause) ? cause.outcome : 'unknown'))
  }
}

/** A full store must still end sessions and keep them alive. The tombstone of an id without a record ends nothing. */
function whenFullOf(current: SessionRecord | undefined, next: SessionRecord): Write['whenFull'] {
  if (isTombstone(next)) return current ? 'force' : 'skip'
  if (current === undefined) return 'refuse'
  const isLogout = current.owner !== undefined && next.owner === undefined
  return isLogout || next.body.length <= current.body.length ? 'force' : 'refuse'
}

/**
 * The error for any failure of an engine. A driver's own error must not reach a framework: both treat the code `ENOENT`,
 * which a missing socket file gives, as "no such session", and would replace the user's cookie.
 */
export function unavailable(name: string, cause: unknown, outcome: Outcome): Error {
  const message = `the session store ${name} failed (${shownError(cause)}); ${remedyFor(cause)}`
  return sessionError('SESSION_STORE_UNAVAILABLE', message, { cause, outcome })
}

function remedyFor(cause: unknown): string {
  if (isConnectionLimit(cause))
    return "lower the option poolSize, so that the pools of all instances fit into the database's limit"
  const isRefusal = isFenbuError(cause, 'KV_AUTH_FAILED') || isFenbuError(cause, 'ENGINE_REFUSED')
  return isRefusal ? "check the URL and the store's settings" : 'retry when it is available'
}
