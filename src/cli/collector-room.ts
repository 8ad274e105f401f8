import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** The most that V8 chooses by itself: the heap may grow to four times what was alive. */
const GROWING_PERCENT = 300
/** A heap of this size has room enough by V8's own choice, and four times as much would be felt. */
const SMALL_HEAP_BYTES = 96 * 2 ** 20
const LOOK_MS = 1_000

/**
 * Keeps V8 from collecting a small heap as a whole for every few MiB of buffers that pass through. A server keeps its data
 * outside of the heap, and stood still for that several times a second (docs/internals/adr/0139-snapshots-keep-step-with-the-log.md).
 * It holds for the whole process, so it is for the command, which has one to itself. A value that Node was started with stays.
 */
export function giveCollectorRoom(): void {
  if (process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag))) return
  let percent = 0
  const look = (): void => {
    const wanted = getHeapStatistics().used_heap_size < SMALL_HEAP_BYTES ? GROWING_PERCENT : 0
    if (wanted !== percent) setFlagsFromString(`--heap-growing-percent=${wanted}`)
    percent = wanted
  }
  look()
  setInterval(look, LOOK_MS).unref()
}
