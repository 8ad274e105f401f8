import { describeError, isFenbuError } from '../../platform/base/index.ts'
import type { Engine } from '../../platform/engines/index.ts'
import { causesOf } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { ResolvedConnectOptions } from '../options.ts'

/** Longest wait for a broker that is not required, in ms. It gives one that is up the time to refuse wrong credentials. */
const OPTIONAL_WAIT_MS = 2_000

/** Waits for the broker at the start. With `requireMq: false`, only its refusal fails, and the client keeps connecting. */
export async function mqUsable(
  mq: Engine,
  { requireMq, timeoutMs, signal }: ResolvedConnectOptions,
): Promise<void> {
  try {
    await mq.ready({
      timeoutMs: requireMq ? timeoutMs : Math.min(timeoutMs, OPTIONAL_WAIT_MS),
      ...(signal && { signal }),
    })
  } catch (error) {
    const outage = causesOf(error).find((cause) => isFenbuError(cause, 'MQ_UNREACHABLE'))
    if (requireMq || outage === undefined) throw error

    warn(`the application starts without its broker, and keeps connecting: ${describeError(outage)}`, {
      type: 'FenbuBrokerUnreachable',
    })
  }
}
