import { limitForHeap, oldSpaceBytes } from '../../platform/host/index.ts'
import { warnAtStart } from '../../platform/telemetry/index.ts'
import { BROKER_DEFAULTS, type BrokerOptions, settingOf } from './core/index.ts'

/** An idle queue takes a little more than half of this. */
const HEAP_BYTES_PER_OBJECT = 2_048

/** The defaults that leave room for each other and for the server's other features (docs/operating/sizing.md). */
export function defaultsForHeap(): BrokerOptions {
  const d = BROKER_DEFAULTS
  return {
    ...d,
    maxObjects: limitForHeap(d.maxObjects, 2 * HEAP_BYTES_PER_OBJECT),
    maxClientObjects: limitForHeap(d.maxClientObjects, 16_384),
    maxUnacknowledged: limitForHeap(d.maxUnacknowledged, 512),
  }
}

/** Warns of a configured limit that the heap cannot hold. */
export function warnOfSmallHeap({ maxObjects }: BrokerOptions): void {
  const heapBytes = oldSpaceBytes()
  const fitting = Math.floor(heapBytes / HEAP_BYTES_PER_OBJECT)
  if (maxObjects <= fitting) return

  warnAtStart(
    `clients may declare ${maxObjects} queues, exchanges and bindings, so the server can exhaust its heap of ${Math.floor(heapBytes / 2 ** 20)} MiB before it refuses them; lower ${settingOf('maxObjects')} to ${fitting}, or raise the heap with NODE_OPTIONS=--max-old-space-size=MiB`,
  )
}
