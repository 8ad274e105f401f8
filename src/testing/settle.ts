import type { RetryWait, TestServerEntry } from '../mq/testing/index.ts'
import { sleep, withTimeout } from '../platform/base/index.ts'
import { nodeClock, nodeTimers } from '../platform/host/index.ts'
import { type BrokerActivity, type ObservedServer, serverError } from '../server/internal.ts'

const POLL_MS = 1
const WITHOUT_BROKER: BrokerActivity = { isWriting: false, consumed: [], dueInMs: Number.POSITIVE_INFINITY }

/**
 * Waits until the broker and its clients are idle, and then skips to the next due time, until `skipMs` is used up. A single
 * jump would end only the first of successive retries, because each delay begins when the attempt before it has failed.
 */
export async function settle(
  server: ObservedServer,
  entry: TestServerEntry,
  { skipMs, timeoutMs }: { readonly skipMs: number; readonly timeoutMs: number },
): Promise<void> {
  const deadlineMs = nodeClock.monotonicMs() + timeoutMs
  let leftMs = skipMs
  let stepMs = 0
  let busy: readonly string[] = ['no queue was seen with a message']
  const timedOut = (): never => {
    const skipped = skipMs > 0 ? `, after it had skipped ${skipMs - leftMs} of ${skipMs} ms` : ''
    const text = `settle did not end within ${timeoutMs} ms${skipped}: ${busy.join('; ')}. Check those handlers, or raise timeoutMs`
    throw serverError('SERVER_NOT_SETTLED', text)
  }

  for (;;) {
    const waitMs = Math.ceil(deadlineMs - nodeClock.monotonicMs())
    if (waitMs <= 0) timedOut()

    // The clients advance first, or they would take a message that the broker releases for an early one.
    leftMs -= stepMs
    entry.skippedMs += stepMs
    if (stepMs > 0) for (const client of entry.clients) client.timeSkipped()
    const found = await withTimeout(nodeTimers, waitMs, examine(server, entry, stepMs), timedOut)

    if (found.busy.length > 0) busy = found.busy
    if (found.isIdle && leftMs === 0) return
    stepMs = found.isIdle ? Math.min(leftMs, Math.ceil(found.dueInMs)) : 0
    if (!found.isIdle) await sleep(nodeTimers, POLL_MS)
  }
}

interface Examination {
  readonly isIdle: boolean
  /** Descriptions of the queues and clients that have work. */
  readonly busy: readonly string[]
  readonly dueInMs: number
}

async function examine(
  server: ObservedServer,
  { clients }: TestServerEntry,
  skipMs: number,
): Promise<Examination> {
  const sentCount = (): number => [...clients].reduce((sum, client) => sum + client.activity().sent, 0)
  const sentBefore = sentCount()
  const broker = (await server.activityAfter(skipMs)) ?? WITHOUT_BROKER

  const activities = [...clients].map((client) => client.activity())
  const waits = activities.flatMap(({ retryWaits }) => retryWaits)
  const busy = [...busyQueuesOf(broker, waits), ...activities.flatMap(({ pending }) => pending)]
  const dueInMs = waits.reduce((least, { leftMs }) => Math.min(least, leftMs), broker.dueInMs)

  // A message that was confirmed meanwhile may be missing from the broker's answer.
  const isChanging = broker.isWriting || sentCount() !== sentBefore || dueInMs <= 0
  return { isIdle: busy.length === 0 && !isChanging, busy, dueInMs }
}

/** Messages that wait for a retry in their consumer are not due, and neither are those behind them in a full prefetch window. */
function busyQueuesOf({ consumed }: BrokerActivity, waits: readonly RetryWait[]): string[] {
  return consumed.flatMap(({ virtualHost, name, ready, unacknowledged, hasReadyConsumer }) => {
    const waiting = waits
      .filter((wait) => wait.queue === name && wait.virtualHost === virtualHost)
      .reduce((sum, { deliveries }) => sum + deliveries, 0)
    const isWaiting = waiting > 0 && unacknowledged === waiting && (ready === 0 || !hasReadyConsumer)
    if (isWaiting) return []

    const host = virtualHost === '/' ? '' : ` of the virtual host ${JSON.stringify(virtualHost)}`
    return `queue ${JSON.stringify(name)}${host} has ${ready} ready and ${unacknowledged} unacknowledged message(s)`
  })
}
