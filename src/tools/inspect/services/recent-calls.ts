// Reads the recent calls of services from their instances.
import { isFenbuError } from '../../../platform/base/index.ts'
import { formatAddress } from '../../../platform/host/index.ts'
import type { Instance } from '../../../registry/index.ts'
import { type CallSummary, type RecentStatistics, STATISTICS_SERVICE } from '../../../rpc/internal.ts'
import type { UnreachableService, UnreadInstances, UnreadReason } from '../types.ts'
import { shortText } from '../values.ts'
import { type ProviderAccess, withBuiltInService } from './provider-access.ts'

/** The answers of the instances of one service. */
export interface ServiceReading {
  readonly service: string
  /** One for each instance that has reported, with this service only. */
  readonly reports: readonly RecentStatistics[]
  readonly unread: readonly UnreadInstances[]
}

interface Unread {
  readonly reason: UnreadReason
  readonly problem?: string
}

/** Most instances that are asked at a time. */
const REQUESTS_MAX = 64
/** Time after which no further instance is asked, in ms. It is below the limit of a poll. */
const ASKING_MS_MAX = 15_000

const REASONS: ReadonlyMap<string, UnreadReason> = new Map([
  ['RPC_NO_SUCH_SERVICE', 'unsupported'],
  ['RPC_PREFACE_INVALID', 'foreign'],
  ['RPC_UNAUTHENTICATED', 'refused'],
  ['RPC_UNAUTHORIZED', 'refused'],
  ['RPC_OVERLOADED', 'refused'],
])

/**
 * Asks each address once, however many services it provides. A draining instance accepts no call, and is left out. Without
 * `access`, the instances are Dubbo providers, and none is asked.
 */
export async function readRecentCalls(
  instances: readonly Instance[],
  access: ProviderAccess | undefined,
  signal?: AbortSignal,
): Promise<readonly ServiceReading[]> {
  const addresses = new Map<string, Set<string>>()
  const targets = new Map<string, Instance>()
  for (const instance of instances.filter(({ state }) => state !== 'draining')) {
    const address = formatAddress(instance)
    addresses.set(instance.service, (addresses.get(instance.service) ?? new Set<string>()).add(address))
    targets.set(address, instance)
  }

  // The workers share one iterator, so that a silent instance holds up only one of them.
  const answers = new Map<string, RecentStatistics | Unread>()
  const waiting = targets.entries()
  const dueMs = performance.now() + ASKING_MS_MAX
  const work = async (): Promise<void> => {
    for (const [address, instance] of waiting) {
      signal?.throwIfAborted()
      if (access === undefined) answers.set(address, { reason: 'foreign' })
      else if (performance.now() > dueMs) answers.set(address, { reason: 'not-asked' })
      else answers.set(address, await ask(instance, access))
    }
  }
  await Promise.all(Array.from({ length: REQUESTS_MAX }, work))

  return [...addresses].map(([service, own]) => readingOf(service, own, answers))
}

/** Undefined if any instance has answered, even with a refusal, or was not asked. */
export function unreachableService({
  service,
  reports,
  unread,
}: ServiceReading): UnreachableService | undefined {
  const [only, another] = unread
  if (reports.length > 0 || another || only?.reason !== 'unreachable') return undefined
  return { code: 'providers-unreachable', service, count: only.count, error: only.problem }
}

async function ask(instance: Instance, access: ProviderAccess): Promise<RecentStatistics | Unread> {
  try {
    // The figures matter most while the provider sheds load.
    const answer = await withBuiltInService(STATISTICS_SERVICE, instance, access, async (client) =>
      client.invoke(STATISTICS_SERVICE, 'recent', [], { metadata: { priority: 'high' } }),
    )
    return isStatistics(answer) ? answer : { reason: 'unsupported', problem: 'its answer is malformed' }
  } catch (error) {
    if (!isFenbuError(error)) throw error
    return { reason: reasonOf(error), problem: shortText(error.message) }
  }
}

/** A failed handshake is the cause of the call's error. */
function reasonOf(error: unknown): UnreadReason {
  if (!isFenbuError(error)) return 'unreachable'
  if (error.code.startsWith('GOVERNANCE_')) return 'refused'
  return REASONS.get(error.code) ?? reasonOf(error.cause)
}

function readingOf(
  service: string,
  addresses: ReadonlySet<string>,
  answers: ReadonlyMap<string, RecentStatistics | Unread>,
): ServiceReading {
  const reports: RecentStatistics[] = []
  const unread = new Map<UnreadReason, UnreadInstances>()
  const addUnread = (address: string, { reason, problem }: Unread): void => {
    const first = unread.get(reason) ?? { reason, address, count: 0, ...(problem && { problem }) }
    unread.set(reason, { ...first, count: first.count + 1 })
  }

  for (const address of addresses) {
    const answer = answers.get(address)!
    if ('reason' in answer) {
      addUnread(address, answer)
      continue
    }
    const services = answer.services.filter((one) => one.service === service)
    if (services.length > 0) reports.push({ boundsMs: answer.boundsMs, services })
    else
      addUnread(address, { reason: 'unreachable', problem: 'the server there does not provide this service' })
  }
  return { service, reports, unread: [...unread.values()] }
}

/** One faulty instance must not fail the poll of all services. */
function isStatistics(answer: unknown): answer is RecentStatistics {
  const { boundsMs, services } = (answer ?? {}) as Partial<RecentStatistics>
  if (!isNumbers(boundsMs) || !Array.isArray(services)) return false
  const isSummary = (summary: CallSummary | undefined): boolean =>
    isNumbers(summary?.buckets) &&
    summary.buckets.length === boundsMs.length + 1 &&
    isNumbers([summary.sumMicros, ...Object.values(summary.codes ?? [undefined])])
  return services.every(
    (service) =>
      Array.isArray(service?.methods) &&
      service.methods.every(
        (method: RecentStatistics['services'][number]['methods'][number] | undefined) =>
          isSummary(method?.fiveMinutes) &&
          isNumbers(Object.values(method?.sinceSuccess ?? {})) &&
          typeof (method?.name ?? '') === 'string' &&
          (method?.lastMinute === undefined || isSummary(method.lastMinute)),
      ),
  )
}

function isNumbers(list: unknown): list is readonly number[] {
  return Array.isArray(list) && list.every((number) => Number.isFinite(number) && number >= 0)
}
