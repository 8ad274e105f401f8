import { getHeapStatistics } from 'node:v8'
import { warnAtStart } from '../../platform/telemetry/index.ts'
import { type BrokerOptions, settingOf } from './core/index.ts'

/** An idle queue takes a little more than half of this. */
const HEAP_BYTES_PER_OBJECT = 2_048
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

/** The default of `maxObjects` does not follow the heap, because a server may already hold more than that. */
export function warnOfSmallHeap({ maxObjects }: BrokerOptions): void {
  const heapBytes = oldSpaceBytes()
  const fitting = Math.floor(heapBytes / HEAP_BYTES_PER_OBJECT)
  if (maxObjects <= fitting) return

  warnAtStart(
    `clients may declare ${maxObjects} queues, exchanges and bindings, so the server can exhaust its heap of ${Math.floor(heapBytes / 2 ** 20)} MiB before it refuses them; lower ${settingOf('maxObjects')} to ${fitting}, or raise the heap with NODE_OPTIONS=--max-old-space-size=MiB`,
  )
}
