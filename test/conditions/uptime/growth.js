// Measures how much each operation adds to the heap and to other quantities.
import { setImmediate } from 'node:timers/promises'
import { getHeapStatistics } from 'node:v8'

/** The bytes of the reachable objects and buffers. */
export async function heapBytes() {
  // The target of a `WeakRef` stays until the end of the current task.
  await setImmediate()
  globalThis.gc()
  return getHeapStatistics().used_heap_size + process.memoryUsage().arrayBuffers
}

/**
 * The median growth from one sample to the next. A leak shows in every interval, whereas a pool or buffer that
 * grows once, or a background task in flight, changes only a few.
 */
export function medianGrowth(samples) {
  const steps = samples.slice(1).map((value, at) => value - samples[at])
  return steps.sort((one, other) => one - other)[steps.length >> 1]
}
