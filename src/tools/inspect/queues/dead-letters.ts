import {
  DEAD,
  deathOf,
  findDeadLetterQueue,
  getMessages,
  keyOf,
  measureQueue,
  type Read,
  replayRoute,
  TRANSFER_TIMEOUT_MS,
  Transfer,
  type TransferPlan,
  textOf,
} from '../../../mq/admin/index.ts'
import type { MqClient } from '../../../mq/index.ts'
import { HEADER, ORDERED_DEFAULTS } from '../../../mq/internal.ts'
import { onAbort } from '../../../platform/base/index.ts'
import { cliError } from '../cli-errors.ts'
import type { DeadLetter, DeadLetterGroup, DeadLetters, ReplayRequest, ReplayResult } from '../types.ts'
import { readable, shortText, shownValue } from '../values.ts'
import { errorGroupOf, filterOf } from './message-filter.ts'

/** Size of the bodies after which a read ends. They stay in memory until they are put back. */
const READ_BYTES_MAX = 32 * 1024 * 1024
const SAMPLES_MAX = 5
/** Limit on the body and on the headers of a sample. */
const SAMPLE_BYTES_MAX = 4 * 1024

/** Reads the first dead letters of a queue and puts them back. That counts as a delivery, which `getMessages` makes safe. */
export async function readDeadLetters(
  client: MqClient,
  queue: string,
  count: number,
  confirmMs: number,
): Promise<DeadLetters> {
  const found = await findDeadLetterQueue(client, queue)
  if (found === undefined) return { total: 0, read: 0, groups: [], moved: 0, mayBeReordered: false }
  const { ready } = await measureQueue(client, found.name)
  const groups = new Map<string, DeadLetterGroup>()
  let read = 0
  const add = (_body: Uint8Array, message: Read): void => {
    const [{ reason }, error] = [deathOf(message), errorGroupOf(message)]
    const { count = 0, samples = [] } = groups.get(`${reason} ${error}`) ?? {}
    const sampled = samples.length < SAMPLES_MAX ? [...samples, sampleOf(message)] : samples
    groups.set(`${reason} ${error}`, { reason, error, count: count + 1, samples: sampled })
    read++
  }
  const result = await getMessages(
    client,
    found.name,
    { count, remove: false, bytesMax: READ_BYTES_MAX, confirmMs },
    add,
  )
  return {
    total: Math.max(ready, read),
    read,
    groups: [...groups.values()].sort((a, b) => b.count - a.count),
    ...result,
  }
}

/** Returns dead letters to their queues. An abort waits for the pending confirms, and rejects with `CLI_INTERRUPTED`. */
export async function replayDeadLetters(
  [source, target]: readonly [MqClient, MqClient],
  { queue, group, limit = Number.POSITIVE_INFINITY, rate = Number.POSITIVE_INFINITY, dryRun }: ReplayRequest,
  onProgress: TransferPlan['onProgress'],
  signal: AbortSignal,
): Promise<ReplayResult> {
  const route = await replayRoute(source, target, queue + DEAD)
  if (route === undefined) return { replayed: 0, skipped: 0, dryRun }
  const transfer = new Transfer({
    ...{ ...route, limit, rate, onProgress },
    filter: group && filterOf({ reason: group.reason, errorGroup: group.error }),
    partitionPrefetch: ORDERED_DEFAULTS.prefetch,
    isDryRun: dryRun,
    timeoutMs: TRANSFER_TIMEOUT_MS,
  })
  const interrupt = (): void => transfer.interrupt(cliError('CLI_INTERRUPTED', 'the replay was interrupted'))
  if (signal.aborted) interrupt()
  const stopListening = onAbort(signal, interrupt)
  try {
    await transfer.run()
    return { replayed: transfer.transferred, skipped: transfer.skipped, dryRun }
  } catch (error) {
    throw transfer.withProgress(error, 'replayed')
  } finally {
    stopListening()
  }
}

function sampleOf(message: Read): DeadLetter {
  const { messageId, type, headers } = message.properties
  const labels = Object.entries({
    messageId,
    type,
    key: keyOf(message),
    error: textOf(headers?.get(HEADER.ERROR)),
  })
  const asObjects = (key: string, value: unknown): unknown =>
    value instanceof Map ? Object.fromEntries(value) : readable(key, value)
  return {
    ...Object.fromEntries(
      labels.flatMap(([name, text]) => (text === undefined ? [] : [[name, shortText(text)]])),
    ),
    headers: shownValue(JSON.stringify(headers ?? {}, asObjects, 2), SAMPLE_BYTES_MAX),
    body: shownValue(message.body, SAMPLE_BYTES_MAX),
  }
}
