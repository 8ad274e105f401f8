import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { BackgroundTask, type TaskWorld } from '../../../platform/base/index.ts'
import { nodeTaskWorld } from '../../../platform/host/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'

/** The largest growth factor that V8 picks by itself: the heap may grow to four times its live size. */
const GROWING_PERCENT = 300
/** Above this heap size V8's own limit is high enough, and growing fourfold would cost too much memory. */
const SMALL_HEAP_BYTES = 96 * 2 ** 20
const POLL_INTERVAL_MS = 1_000

/**
 * Raises V8's heap growth factor while the heap is small. A server keeps its data in buffers outside the heap, so V8
 * would otherwise run a full garbage collection for every few MiB of traffic and pause the server several times a
 * second.
 *
 * The flag affects the whole process, so only `fenbu server` sets it. A value passed to Node on the command line is
 * kept.
 */
export function tuneHeapGrowth(world: TaskWorld = nodeTaskWorld): void {
  if (process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag))) return
  let percent = 0
  const run = async (): Promise<void> => {
    const wanted = getHeapStatistics().used_heap_size < SMALL_HEAP_BYTES ? GROWING_PERCENT : 0
    if (wanted !== percent) setFlagsFromString(`--heap-growing-percent=${wanted}`)
    percent = wanted
  }
  new BackgroundTask(world, {
    run,
    timeoutMs: POLL_INTERVAL_MS,
    intervalMs: POLL_INTERVAL_MS,
    backoffMs: POLL_INTERVAL_MS,
    backoffMsMax: POLL_INTERVAL_MS,
    reporter: new TaskLog('tuning of heap growth'),
  }).wake()
}
