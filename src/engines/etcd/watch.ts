import { BackgroundTask, onAbort, type TaskReporter, type TaskWorld } from '../../base/index.ts'
import { nodeTaskWorld, nodeTimers } from '../../host/index.ts'

/** Time after which a stream is replaced, in ms: a dead connection looks like a quiet key. */
const STREAM_MS = 10_000
const RUN_TIMEOUT_MS = 15_000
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
    readonly events?: readonly EtcdEvent[]
  }
}

/** Opens one watch stream, which ends when the signal aborts. */
export type OpenWatch = (request: object, signal: AbortSignal) => AsyncIterable<WatchReply>

/**
 * Starts a task that calls the listener for changes of the keys from a revision on. Each run reads one stream, which starts
 * at the first revision that was not delivered. If that revision has been compacted, or the store has been restored to an
 * earlier one, changes may have been missed, and the listener is called as well.
 */
export function keepWatching(
  open: OpenWatch,
  keys: EtcdKeys,
  fromRevision: bigint,
  listener: EtcdListener,
  reporter: TaskReporter,
  world: TaskWorld = { ...nodeTaskWorld, timers: nodeTimers },
): BackgroundTask {
  let next = fromRevision
  const read = async (signal: AbortSignal): Promise<void> => {
    const request = { create_request: { ...keys, start_revision: String(next) } }
    for await (const { result, error } of open(request, signal)) {
      if (result === undefined) throw new Error(`etcd ended the watch: ${error?.message}`)
      const current = BigInt(result.header?.revision ?? next)
      // The server accepts a start revision in its future, and would report nothing until it gets there.
      if (result.created && !result.canceled && current + 1n < next) {
        next = current + 1n
        return listener([])
      }
      const last = result.events?.at(-1)
      const compacted = BigInt(result.compact_revision ?? 0)
      if (last !== undefined || compacted > 0n) {
        next = last === undefined ? compacted : BigInt(last.kv.mod_revision) + 1n
        listener(result.events ?? [])
      }
      if (compacted > 0n) return
      if (result.canceled) throw new Error(`etcd cancelled the watch: ${result.cancel_reason}`)
    }
  }
  const run = async (signal: AbortSignal): Promise<number> => {
    const stream = new AbortController()
    const timer = world.timers.after(STREAM_MS, () => stream.abort())
    const removeListener = onAbort(signal, () => stream.abort())
    try {
      await read(stream.signal)
      return RETRY_DELAY_MS
    } catch (error) {
      if (stream.signal.aborted) return 0
      throw error
    } finally {
      timer.cancel()
      removeListener()
      stream.abort()
    }
  }
  const task = new BackgroundTask(world, {
    run,
    timeoutMs: RUN_TIMEOUT_MS,
    backoffMs: RETRY_DELAY_MS,
    backoffMsMax: BACKOFF_MS_MAX,
    reporter,
  })
  task.wake()
  return task
}
