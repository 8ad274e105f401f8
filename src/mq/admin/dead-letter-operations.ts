// The work of `DeadLetterMethods`, which is loaded on first use.
import { onAbort, optionError, runWithTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { closedError } from '../connection/recovering-connection.ts'
import { headersOf } from '../consuming/delivery.ts'
import type { DeadLetter, DeadLetterFilter } from '../dead-letters.ts'
import type { MessageFormat } from '../messages/message-format.ts'
import { ORDERED_DEFAULTS } from '../messages/message-options.ts'
import type { ChannelClient } from './channel-client.ts'
import { DEAD, deathOf, errorTextOf } from './deaths.ts'
import { exists, keyOf } from './find.ts'
import { getMessages, type Read } from './get.ts'
import { replayRoute } from './replay.ts'
import { TRANSFER_TIMEOUT_MS } from './transfer/plan.ts'
import { Transfer } from './transfer/transfer.ts'

export interface DeadLetterCall {
  readonly source: ChannelClient
  /** See `TransferPlan.target`. */
  readonly target: ChannelClient
  readonly queue: string
  readonly format: MessageFormat
  /** Aborts when the application's client closes. */
  readonly signal: AbortSignal
}

export async function read<Body>(call: DeadLetterCall, limit: number): Promise<DeadLetter<Body>[]> {
  const { source, queue, format } = call
  if (!(await exists(source, queue + DEAD))) return []

  const messages: Read[] = []
  const options = { count: limit, remove: false, confirmMs: TRANSFER_TIMEOUT_MS }
  const { mayBeReordered } = await getMessages(source, queue + DEAD, options, (_, message) =>
    messages.push(message),
  )
  if (mayBeReordered)
    warn(
      `the dead letters of a key in "${queue}${DEAD}" may be out of order after this read, also for a later replay`,
      { type: 'FenbuDeadLetter' },
    )

  return await limited(call, () => Promise.all(messages.map((message) => letterOf<Body>(format, message))))
}

/** Resolves with the number of dead letters that were replayed or dropped. */
export async function transfer<Body>(
  call: DeadLetterCall,
  verb: 'replayed' | 'dropped',
  where: DeadLetterFilter<Body> | undefined,
  limit: number = Number.POSITIVE_INFINITY,
): Promise<number> {
  const { source, target, queue, format, signal } = call
  const route = (await exists(source, queue + DEAD)) && (await replayRoute(source, target, queue + DEAD))
  if (!route) return 0

  const running = new Transfer({
    ...route,
    filter: where && ((message) => limited(call, async () => where(await letterOf(format, message)))),
    deletes: verb === 'dropped',
    limit,
    rate: Number.POSITIVE_INFINITY,
    partitionPrefetch: ORDERED_DEFAULTS.prefetch,
    isDryRun: false,
    timeoutMs: TRANSFER_TIMEOUT_MS,
    onProgress: () => {},
  })
  signal.throwIfAborted()
  const stopListening = onAbort(signal, () => running.interrupt(closedError()))
  try {
    await running.run()
    return running.transferred
  } catch (error) {
    throw running.withProgress(error, verb)
  } finally {
    stopListening()
  }
}

/** Limits the time of the application's functions, because the later calls for the queue wait for them. */
function limited<Result>({ queue, signal }: DeadLetterCall, work: () => Promise<Result>): Promise<Result> {
  const timeoutMs = TRANSFER_TIMEOUT_MS
  const timedOut = (): Error =>
    optionError(
      'OPTION_INVALID',
      `the codec, the schema or the function where has not answered for a dead letter of "${queue}" within ${timeoutMs} ms; it must not await another call for these dead letters`,
    )
  return runWithTimeout(nodeTimers, { timeoutMs, signal, timedOut }, work)
}

async function letterOf<Body>(format: MessageFormat, message: Read): Promise<DeadLetter<Body>> {
  const { messageId, timestamp, type, headers } = message.properties
  const { reason, routingKey } = deathOf(message)
  return {
    body: (await format.bodyOfDeadLetter(message)) as Body | undefined,
    bytes: message.body,
    error: errorTextOf(message) ?? '',
    reason,
    messageId,
    sentAt: timestamp === undefined ? undefined : new Date(timestamp * 1_000),
    type,
    routingKey,
    key: keyOf(message),
    headers: headers ? headersOf(headers) : {},
  }
}
