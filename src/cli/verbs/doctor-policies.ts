import { shownError } from '../../base/index.ts'
import type { Finding } from '../../engines/index.ts'
import { fetchList } from '../management.ts'

/** A policy or operator policy, as RabbitMQ's management API lists it. */
interface Policy {
  readonly name: string
  readonly pattern: string
  readonly 'apply-to': string
  readonly priority: number
  readonly definition: Readonly<Record<string, unknown>>
}

interface Listed {
  readonly name: string
  readonly type: string
}

/** A policy key that harms a kind of queue which the client declares. */
interface Harm {
  readonly key: string
  readonly applies: (value: unknown) => boolean
  readonly queues: RegExp
  readonly losesData: boolean
  readonly effect: string
}

const WAITING = /\.(delay\.\d+s|retry\.\d+)$/
const PARTITION = /\.part\.\d+$/
const HELPER = /\.(delay\.\d+s|retry\.\d+|part\.\d+|members|dead|run\.[\da-f]{12})$/

/** In a quorum queue the lower of a policy's and an argument's limit applies, and a policy's `overflow` overrides the argument. */
const HARMS: readonly Harm[] = [
  {
    key: 'expires',
    applies: () => true,
    queues: WAITING,
    losesData: true,
    effect: 'deletes delayed messages and retries with their queue',
  },
  {
    key: 'overflow',
    applies: (value) => value !== 'reject-publish',
    queues: WAITING,
    losesData: true,
    effect: 'drops delayed messages and retries that their destination does not accept',
  },
  {
    key: 'dead-letter-routing-key',
    applies: () => true,
    // The others have that argument, which takes precedence.
    queues: /\.delay\.(?![01]s)\d+s$/,
    losesData: true,
    effect: 'keeps messages with a delay of over 1 s from reaching their destination',
  },
  {
    key: 'message-ttl',
    applies: () => true,
    queues: WAITING,
    losesData: false,
    effect: 'ends longer delays early, so that consumers have to postpone those messages',
  },
  {
    key: 'delivery-limit',
    applies: (value) => Number(value) >= 0,
    queues: PARTITION,
    losesData: true,
    effect: 'drops messages of an ordered queue, in which every hand-over counts as a delivery',
  },
]

/** RabbitMQ does not apply a policy with one of these keys to a quorum queue. */
const NOT_FOR_QUORUM =
  /^(ha-.*|max-priority|queue-mode|queue-master-locator|max-age|stream-max-segment-size-bytes|initial-cluster-size)$/

export const POLICIES_UNCHECKED: Finding = {
  severity: 'advice',
  what: 'its policies were not checked; some make it lose delayed messages and retries',
  todo: 'add --management http://user:password@host:15672',
}

/** The policies of a virtual host that harm the client's delay queues, retry queues or partitions. */
export async function policyFindings(
  management: string,
  virtualHost: string,
  timeoutMs: number,
): Promise<readonly Finding[]> {
  const list = <Item>(what: string, query = {}): Promise<readonly Item[]> =>
    fetchList(management, `${what}/${encodeURIComponent(virtualHost)}`, timeoutMs, query)
  const brief = { columns: 'name,type', disable_stats: 'true' }
  try {
    const [policies, operatorPolicies, queues, exchanges] = await Promise.all([
      list<Policy>('policies'),
      list<Policy>('operator-policies'),
      list<Listed>('queues', brief),
      list<Listed>('exchanges', brief),
    ])
    // A delay queue that has expired leaves its exchange behind.
    const used = [
      ...queues.filter(({ type }) => type === 'quorum'),
      ...exchanges.filter(({ name }) => WAITING.test(name)),
    ].map(({ name }) => name)
    // The first delay or retry creates its queue. A catch-all pattern is found on an empty broker too.
    const possible = [
      ...queues.map(({ name }) => name).filter((name) => !HELPER.test(name)),
      'example',
    ].flatMap((name) => [`${name}.delay.2s`, `${name}.retry.1000`])
    return [
      ...findingsOf('policy', policies, used, possible),
      ...findingsOf('operator policy', operatorPolicies, used, possible),
    ]
  } catch (error) {
    const todo =
      'give --management the URL of the management plugin, with a user that has the tag policymaker'
    return [{ severity: 'unfit', what: `its policies cannot be checked: ${shownError(error)}`, todo }]
  }
}

/** Of each kind of policy, only the matching one with the highest priority applies to a queue. */
function findingsOf(
  kind: string,
  policies: readonly Policy[],
  used: readonly string[],
  possible: readonly string[],
): readonly Finding[] {
  const findings: Finding[] = []
  const taken = new Set<string>()
  for (const { name, pattern, definition } of policies.filter(isForQuorum).sort(byPriority)) {
    const label = `${kind} ${JSON.stringify(name)}`
    const matcher = compiled(pattern)
    const matched = (names: readonly string[]): string[] =>
      names.filter((queue) => !taken.has(queue) && matcher?.test(queue))
    const [usedHere, possibleHere] = [matched(used), matched(possible)]
    for (const queue of [...usedHere, ...possibleHere]) taken.add(queue)
    for (const { key, applies, queues, losesData, effect } of HARMS) {
      if (!(key in definition) || !applies(definition[key])) continue
      const inUse = usedHere.find((queue) => queues.test(queue))
      const queue = inUse ?? possibleHere.find((queue) => queues.test(queue))
      if (matcher && queue === undefined) continue
      const scope = matcher
        ? `${inUse ? 'matches' : 'would match'} queue ${JSON.stringify(queue)}`
        : 'has a pattern that could not be evaluated'
      const excluded = queues === PARTITION ? PARTITION : WAITING
      findings.push({
        severity: losesData && inUse ? 'unsafe' : 'advice',
        what: `${label} ${scope}; its ${key} ${effect}`,
        todo: `change its pattern to ^(?!.*${excluded.source}).*?(?:${pattern})`,
      })
    }
  }
  return findings
}

function isForQuorum(policy: Policy): boolean {
  return (
    ['all', 'queues', 'quorum_queues'].includes(policy['apply-to']) &&
    !Object.keys(policy.definition).some((key) => NOT_FOR_QUORUM.test(key))
  )
}

function byPriority(a: Policy, b: Policy): number {
  return b.priority - a.priority
}

/** Undefined for PCRE syntax that JavaScript lacks. */
function compiled(pattern: string): RegExp | undefined {
  try {
    return /\\[AZzQ]|\[\[:/.test(pattern) ? undefined : new RegExp(pattern)
  } catch {
    return undefined
  }
}
