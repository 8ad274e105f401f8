import { OverloadWarning } from '../../platform/telemetry/index.ts'

/** Maximum number of queues whose timeouts are counted. A further one replaces the oldest. */
const QUEUES_MAX = 1_000

/** The time limits of one request, in ms. */
interface RequestLimits {
  readonly timeoutMs: number
  readonly expiresMs: number | undefined
}

/** The overload warnings of a client's requests. They are kept by name, because a queue may have many handles. */
export class RequestTimeouts {
  readonly #warnings = new Map<string, OverloadWarning<RequestLimits>>()

  answered(queue: string): void {
    this.#warnings.get(queue)?.endedInTime()
  }

  timedOut(queue: string, nowMs: number, limits: RequestLimits): void {
    const warning = this.#warnings.get(queue) ?? this.#add(queue)
    warning.timedOut(nowMs, limits)
  }

  #add(queue: string): OverloadWarning<RequestLimits> {
    const [oldest] = this.#warnings.keys()
    if (oldest !== undefined && this.#warnings.size >= QUEUES_MAX) this.#warnings.delete(oldest)

    const warning = new OverloadWarning((limits: RequestLimits) => ({
      calls: `requests to ${queue}`,
      advice: adviceFor(limits),
    }))
    this.#warnings.set(queue, warning)
    return warning
  }
}

function adviceFor({ timeoutMs, expiresMs }: RequestLimits): string {
  const halfMs = Math.ceil(timeoutMs / 2)
  // The option may be doing its job: the broker drops the excess, and tells no requester.
  if (expiresMs !== undefined && expiresMs <= halfMs)
    return `Expired requests also time out, so add consumers or raise their concurrency. If a handler needs more than ${timeoutMs - expiresMs} ms, lower expiresMs (now ${expiresMs}).`

  const change = expiresMs === undefined ? 'set expiresMs' : `lower expiresMs (now ${expiresMs})`
  return `If the consumers are overloaded, ${change} to about ${halfMs} in each request, so that they skip those that they cannot answer in time.`
}
