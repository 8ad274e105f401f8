import type { ZooKeeperEngine } from '../../coordination/shared.ts'
import { isFenbuError, sleep, unlessCode } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import type { Grant } from '../core/index.ts'
import type { BucketStore, PermitRequest } from './bucket-store.ts'
import { CONFLICTS, EMPTY, pathOf, ROOT, type TreeCall, withinTime } from './tree-requests.ts'
import { TreeWindows } from './tree-windows.ts'

const BUCKET_FORMAT = 1
/** Age at which a reading of the server's clock is repeated, in ms. Every grant brings a new one. */
const CLOCK_MS_MAX = 10_000
/** Attempts at a compare-and-set, and the longest delay between two, in ms. */
const ATTEMPTS_MAX = 8
const BACKOFF_MS_MAX = 10
/** Bounds of the time after which the server deletes an unused bucket, in ms. */
const TTL_MS_MIN = 60_000
const TTL_MS_MAX = 2 ** 39

/**
 * Buckets in znodes of a fenbu server, `/fenbu/limits/<bucket>` with `{ format, tokens, atMs }`, changed by
 * compare-and-set. A request that gets no permits writes nothing. Times are those of the server's clock, estimated from
 * the modification time of the last own write; the estimate is never ahead, so a bucket does not refill early.
 */
export class TreeBuckets implements BucketStore {
  readonly windows: TreeWindows
  readonly #engine: ZooKeeperEngine
  #clock: { readonly serverMs: number; readonly localMs: number } | undefined

  constructor(engine: ZooKeeperEngine) {
    this.#engine = engine
    this.windows = new TreeWindows(engine)
  }

  ready(options: { readonly timeoutMs: number; readonly signal?: AbortSignal }): Promise<void> {
    return this.#engine.ready(options)
  }

  async probe(timeoutMs: number): Promise<void> {
    this.#clock = undefined
    await withinTime(this.#engine, timeoutMs, (call) => this.#readClock(call))
  }

  take(request: PermitRequest, timeoutMs: number): Promise<Grant> {
    const endMs = performance.now() + timeoutMs / 2
    return withinTime(this.#engine, timeoutMs, (call) => this.#take(request, endMs, call))
  }

  close(): Promise<void> {
    return this.#engine.close()
  }

  /** Repeats the compare-and-set after a conflict, until `endMs`. */
  async #take(request: PermitRequest, endMs: number, call: TreeCall): Promise<Grant> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX && performance.now() < endMs; attempt++) {
      try {
        return await this.#takeOnce(request, call)
      } catch (error) {
        if (!isFenbuError(error) || !CONFLICTS.includes(error.code)) throw error
        if (error.code === 'COORDINATION_NO_NODE') this.#clock = undefined
        await sleep(nodeTimers, Math.random() * BACKOFF_MS_MAX)
      }
    }
    // Other processes keep taking from the bucket, which is no outage of the store.
    return { permits: 0, left: 1 }
  }

  async #takeOnce(
    { bucket, perSecond, burst, wanted, least }: PermitRequest,
    call: TreeCall,
  ): Promise<Grant> {
    const { client } = this.#engine
    const path = pathOf(bucket)
    const clock = await this.#readClock(call)
    const found = await unlessCode(client.get(path, call), 'COORDINATION_NO_NODE')
    const nowMs = clock.serverMs + performance.now() - clock.localMs
    const before = (found && decode(found.data, found.stat.mtimeMs)) ?? { tokens: burst, atMs: nowMs }
    const atMs = Math.max(before.atMs, nowMs)
    const tokens = Math.min(burst, before.tokens + ((atMs - before.atMs) * perSecond) / 1_000)
    const permits = Math.min(wanted, Math.floor(tokens))
    if (permits < least) return { permits: 0, left: tokens }
    const left = tokens - permits
    const data = new TextEncoder().encode(JSON.stringify({ format: BUCKET_FORMAT, tokens: left, atMs }))
    // The server deletes a bucket only when it would be full again.
    const ttlMs = Math.min(TTL_MS_MAX, Math.ceil((burst / perSecond) * 1_000) + TTL_MS_MIN)
    if (found)
      this.#setClock((await client.set(path, data, { ...call, version: found.stat.version })).mtimeMs)
    else await client.create(path, data, { ...call, ttlMs })
    return { permits, left }
  }

  async #readClock(call: TreeCall): Promise<{ readonly serverMs: number; readonly localMs: number }> {
    const { client } = this.#engine
    if (this.#clock === undefined) await client.ensure(ROOT, EMPTY, call)
    else if (performance.now() < this.#clock.localMs + CLOCK_MS_MAX) return this.#clock
    return this.#setClock((await client.set(ROOT, EMPTY, call)).mtimeMs)
  }

  #setClock(serverMs: number): { readonly serverMs: number; readonly localMs: number } {
    this.#clock = { serverMs, localMs: performance.now() }
    return this.#clock
  }
}

/** A damaged bucket counts as absent, and is overwritten. No valid time is later than the write that stored it. */
function decode(data: Uint8Array, writtenMs: number): { tokens: number; atMs: number } | undefined {
  try {
    const { format, tokens, atMs } = JSON.parse(new TextDecoder().decode(data))
    const isValid =
      format === BUCKET_FORMAT && Number.isFinite(tokens) && tokens >= 0 && Number.isFinite(atMs)
    return isValid ? { tokens, atMs: Math.min(atMs, writtenMs + 1) } : undefined
  } catch {
    return undefined
  }
}
