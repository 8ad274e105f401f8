import { getHeapStatistics } from 'node:v8'

/** The default of Node 24 on a large machine. */
const YOUNG_BYTES_MAX = 192 * 2 ** 20

/**
 * The heap that long-lived objects can use, in bytes. V8 reports only its sum with the young generation, which
 * `--max-old-space-size` does not shrink.
 */
export function oldSpaceBytes(): number {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ')
  const mebibytes = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1])
  const total = getHeapStatistics().heap_size_limit

  // A program may have changed NODE_OPTIONS for its child processes.
  const youngBytes = total - mebibytes * 2 ** 20
  return youngBytes >= 0 && youngBytes <= YOUNG_BYTES_MAX ? total - youngBytes : total
}

/** The default of a limit: one unit for each `heapBytesPerUnit` of this process's heap, and at most `max`. */
export function limitForHeap(max: number, heapBytesPerUnit: number): number {
  return Math.min(max, Math.floor(oldSpaceBytes() / heapBytesPerUnit))
}
