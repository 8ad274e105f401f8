import { abortableWait, BackgroundTask, type TaskReporter, type TaskWorld } from '../../base/index.ts'
import { nodeTaskWorld, nodeTimers } from '../../host/index.ts'

/** Time without a received byte after which a stream is replaced, in ms: a dead connection looks like an unchanged key. */
const IDLE_MS = 10_000
const RUN_TIMEOUT_MS = 20_000
/** Delay after a stream that the server has ended, which is also the initial backoff, and the longest backoff, in ms. */
const RETRY_DELAY_MS = 250
const BACKOFF_MS_MAX = 2_000

/** A key, or the keys from `key` up to `range_end`, in base64. */
export interface EtcdKeys {
  readonly key: string
  readonly range_end?: string
}

/** A change of one key. A deletion has no value. */
export interface EtcdEvent {
  readonly kv: { readonly key: string; readonly value?: string; readonly mod_revision: string }
}

/** Receives the changes of whole revisions, or none if changes may have been missed. */
export type EtcdListener = (events: readonly EtcdEvent[]) => void

/** One line of the gateway's watch stream. 64-bit numbers are strings. */
export interface WatchReply {
  readonly error?: { readonly message?: string }
  readonly result?: {
    readonly header?: { readonly revision?: string }
    readonly created?: boolean
    readonly canceled?: boolean
    readonly cancel_reason?: string
    readonly compact_revision?: string
    /** True if the reply continues in the next line, possibly within a revision. */
    readonly fragment?: boolean
    readonly events?: readonly EtcdEvent[]
  }
}

/** Opens one watch stream, which ends when the signal aborts. It yields undefined when a part of a line has arrived. */
export type OpenWatch = (request: object, signal: AbortSignal) => AsyncIterable<WatchReply | undefined>

export interface WatchOptions {
  readonly keys: EtcdKeys
  readonly fromRevision: bigint
  readonly listener: EtcdListener
  /**
   * Called before an idle stream is replaced. If it resolves with true, the stream gets one more idle period in which to
   * deliver something. It must settle within 5 s.
   */
  readonly keepsIdleStream?: (signal: AbortSignal) => Promise<boolean>
}

interface Stream {
  readonly abort: AbortController
  /** Monotonic time at which the idle period began. */
  activeMs: number
  wasKept: boolean
  /** Set once the stream has ended. */
  end?: { readonly error?: unknown }
  onEnd?: (() => void) | undefined
}

/**
 * Calls a listener for changes of keys from a revision on. A stream stays open while it receives data, and the next one
 * continues at the first revision that was not delivered. If that revision has been compacted, or the store has been
 * restored to an earlier one, changes may have been missed, and the listener is called as well.
 */
export class EtcdWatch {
  readonly #open: OpenWatch
  readonly #options: WatchOptions
  readonly #world: TaskWorld
  readonly #task: BackgroundTask
  /** The first revision that was not delivered. */
  #next: bigint
  #stream: Stream | undefined

  constructor(
    open: OpenWatch,
    options: WatchOptions,
    reporter: TaskReporter,
    world: TaskWorld = { ...nodeTaskWorld, timers: nodeTimers },
  ) {
    this.#open = open
    this.#options = options
    this.#world = world
    this.#next = options.fromRevision
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#supervise(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      backoffMs: RETRY_DELAY_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter,
    })
    this.#task.wake()
  }

  stop(): void {
    void this.#task.stop()
    this.#closeStream()
  }

  /** Opens a stream if there is none, and waits until it ends or its idle period could be over. */
  async #supervise(signal: AbortSignal): Promise<number> {
    this.#stream ??= this.#openStream()
    const stream = this.#stream
    const leftMs = (): number => stream.activeMs + IDLE_MS - this.#world.clock.monotonicMs()
    if (stream.end === undefined)
      await abortableWait<void>(signal, (resolve) => {
        const timer = this.#world.timers.after(Math.max(0, leftMs()), resolve)
        stream.onEnd = resolve
        return () => timer.cancel()
      })
    if (stream.end !== undefined) {
      this.#closeStream()
      if ('error' in stream.end) throw stream.end.error
      return RETRY_DELAY_MS
    }
    if (leftMs() <= 0 && !stream.wasKept && (await this.#options.keepsIdleStream?.(signal))) {
      stream.wasKept = leftMs() <= 0
      stream.activeMs = this.#world.clock.monotonicMs()
    }
    if (leftMs() <= 0) this.#closeStream()
    return 0
  }

  #openStream(): Stream {
    const activeMs = this.#world.clock.monotonicMs()
    const stream: Stream = { abort: new AbortController(), activeMs, wasKept: false }
    const finish = (end: { readonly error?: unknown }): void => {
      stream.end = end
      stream.onEnd?.()
    }
    this.#read(stream, this.#next).then(
      () => finish({}),
      (error: unknown) => finish({ error }),
    )
    return stream
  }

  #closeStream(): void {
    this.#stream?.abort.abort()
    this.#stream = undefined
  }

  /**
   * A watch that starts at the revision of a compaction can miss a deletion in that revision, without an error (etcd
   * issues 18089 and 19179). A stream that needs history therefore starts one revision early, so that etcd reports such
   * a compaction. Other streams do not, because etcd serves history only every 100 ms.
   */
  async #read(stream: Stream, start: bigint): Promise<void> {
    const { keys, listener } = this.#options
    const { signal } = stream.abort
    const request = { create_request: { ...keys, start_revision: String(start), fragment: true } }
    let pending: readonly EtcdEvent[] = []
    let needsHistory = false
    for await (const reply of this.#open(request, signal)) {
      signal.throwIfAborted()
      stream.activeMs = this.#world.clock.monotonicMs()
      stream.wasKept = false
      if (reply === undefined) continue
      const { result, error } = reply
      if (result === undefined) throw new Error(`etcd ended the watch: ${error?.message}`)
      const compacted = BigInt(result.compact_revision ?? 0)
      if (compacted > 0n) return this.#skipTo(compacted + 1n)
      if (result.canceled) throw new Error(`etcd cancelled the watch: ${result.cancel_reason}`)
      if (result.created) {
        const current = BigInt(result.header?.revision ?? start)
        // The server accepts a start revision in its future, and would report nothing until it gets there.
        if (current + 1n < this.#next) return this.#skipTo(current + 1n)
        // Revision 1 has no changes, and a start at 0 means the current revision.
        needsHistory = start === this.#next && start <= current && start > 1n
        if (needsHistory) break
      }
      const events = pending.concat(result.events ?? []).filter((event) => revisionOf(event) >= this.#next)
      const open = result.fragment ? events.at(-1)?.kv.mod_revision : undefined
      const whole = events.filter(({ kv }) => kv.mod_revision !== open)
      pending = events.slice(whole.length)
      if (whole.length === 0) continue
      this.#next = revisionOf(whole.at(-1)!) + 1n
      listener(whole)
    }
    if (needsHistory) await this.#read(stream, start - 1n)
  }

  #skipTo(revision: bigint): void {
    this.#next = revision
    this.#options.listener([])
  }
}

function revisionOf({ kv }: EtcdEvent): bigint {
  return BigInt(kv.mod_revision)
}
