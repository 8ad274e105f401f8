import { abortableWait, BackgroundTask, isFenbuError, onAbort, shown } from '../../platform/base/index.ts'
import type { EtcdEngine } from '../../platform/engines/etcd/index.ts'
import { nodeTaskWorld } from '../../platform/host/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import { type DataRecord, kvError } from '../../protocols/data-sets/index.ts'
import { base64, endOf, recordOf, rootOf } from './keys.ts'

/** Size of the unread changes at which the stream is closed until the consumer has caught up, in characters. */
const BUFFER_CHARS_MAX = 16 * 2 ** 20
/** Estimated memory of a buffered change beside its key and value, in characters. */
const RECORD_CHARS = 100
/**
 * Time without a change after which a watch writes the data set's progress marker, in ms. The marker's event moves the
 * watch past the revisions of other keys, which etcd may compact.
 */
const MARKER_AFTER_MS = 60_000
/** Initial backoff after a failed write of the marker, and the deadline of a write, in ms. */
const MARKER_BACKOFF_MS = 5_000
const MARKER_TIMEOUT_MS = 10_000

interface DataSetWatch {
  readonly name: string
  readonly prefix: string
  readonly afterVersion: number
  readonly signal: AbortSignal
  /** Called with the version of each batch that arrives. */
  onVersion(version: number): void
}

/**
 * The changes of a data set in batches of whole revisions. The stream stays open while the consumer works, so a compaction
 * does not affect it. It covers the whole data set, because the progress marker lies outside every prefix.
 */
export async function* watchDataSet(
  etcd: EtcdEngine,
  { name, prefix, afterVersion, signal, onVersion }: DataSetWatch,
): AsyncIterable<readonly DataRecord[]> {
  const key = base64(rootOf(name))
  let version = afterVersion
  let buffer: DataRecord[] = []
  let bufferChars = 0
  let isBehind = false
  let wake: (() => void) | undefined
  let stopStream: (() => void) | undefined
  let marker: BackgroundTask | undefined

  const pause = (): void => {
    stopStream?.()
    stopStream = undefined
    void marker?.finish()
  }
  const restartMarker = (): void => {
    void marker?.finish()
    marker = markerTask(etcd, name)
    marker.schedule(MARKER_AFTER_MS)
  }
  const receive = (changes: readonly DataRecord[]): void => {
    isBehind = changes.length === 0
    version = changes.at(-1)?.version ?? version
    if (!isBehind) onVersion(version)
    for (const change of changes)
      if (change.key !== '' && change.key.startsWith(prefix)) {
        buffer.push(change)
        bufferChars += RECORD_CHARS + change.key.length + change.value.length
      }
    if (isBehind || bufferChars >= BUFFER_CHARS_MAX) pause()
    else restartMarker()
    wake?.()
  }
  // After a compaction, a new stream could not continue at `version`. The marker shows whether the old one is alive.
  const keepsIdleStream = async (run: AbortSignal): Promise<boolean> => {
    if (!(await isCompacted(etcd, key, version, run))) return false
    marker?.wake()
    return true
  }

  const removeListener = onAbort(signal, pause)
  try {
    for (;;) {
      signal.throwIfAborted()
      if (buffer.length > 0) {
        const batch = buffer
        buffer = []
        bufferChars = 0
        yield batch
        continue
      }
      if (isBehind) throw behind(name, version)
      if (stopStream === undefined) {
        stopStream = etcd.watch(
          { key, range_end: endOf(rootOf(name)) },
          BigInt(version + 1),
          (events) => receive(events.map(({ kv }) => recordOf(name, kv))),
          keepsIdleStream,
        )
        restartMarker()
      }
      await abortableWait<void>(signal, (resolve) => {
        wake = resolve
        return () => {}
      })
    }
  } finally {
    removeListener()
    pause()
  }
}

function markerTask(etcd: EtcdEngine, name: string): BackgroundTask {
  return new BackgroundTask(nodeTaskWorld, {
    run: async (signal) => void (await etcd.call('kv/put', { key: base64(rootOf(name)) }, { signal })),
    timeoutMs: MARKER_TIMEOUT_MS,
    intervalMs: MARKER_AFTER_MS,
    backoffMs: MARKER_BACKOFF_MS,
    backoffMsMax: MARKER_AFTER_MS,
    reporter: new TaskLog(`progress marker of the data set ${name}`),
  })
}

/** False also if etcd does not answer; the watch then replaces its stream, and reports a failure to do so. */
function isCompacted(etcd: EtcdEngine, key: string, revision: number, signal: AbortSignal): Promise<boolean> {
  const request = { key, revision: Math.max(1, revision), count_only: true, serializable: true }
  return etcd.call('kv/range', request, { signal }).then(
    () => false,
    (error: unknown) => isFenbuError(error, 'ENGINE_REFUSED') && error.message.includes('compacted'),
  )
}

function behind(name: string, version: number): Error {
  return kvError(
    'KV_WATCH_BEHIND',
    `etcd has compacted or lost the changes of ${shown(name)} after version ${version}; list the keys and watch again`,
  )
}
