import { describeError } from '../../../platform/base/index.ts'
import type { Finding } from '../../../platform/engines/index.ts'
import { fetchList, type ManagementFlags } from '../clients/management.ts'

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
  readonly durable?: boolean
  readonly arguments?: Readonly<Record<string, unknown>>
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
  ...['max-length', 'max-length-bytes'].map((key) => ({
    key,
    applies: () => true,
    queues: WAITING,
    losesData: false,
    effect: 'refuses delayed messages beyond the limit, and turns retries beyond it into dead letters',
  })),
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
  what: 'its policies were not checked, nor its queues; some policies and length limits make it lose messages',
  todo: 'add --management http://user:password@host:15672',
}

/** The policies of a virtual host that harm the client's delay queues, retry queues or partitions, and the queues that a restart of RabbitMQ cuts. */
export async function policyFindings(
  management: string,
  virtualHost: string,
  flags: ManagementFlags,
  isRabbitMq: boolean,
): Promise<readonly Finding[]> {
  const list = <Item>(what: string, query = {}): Promise<readonly Item[]> =>
    fetchList(management, `${what}/${encodeURIComponent(virtualHost)}`, flags, query)
  const brief = { columns: 'name,type,durable,arguments', disable_stats: 'true' }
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
      ...(isRabbitMq ? lengthLimitFindings(queues, policies, operatorPolicies) : []),
    ]
  } catch (error) {
    const todo =
      'give --management the URL of the management plugin, with a user that has the tag policymaker'
    return [{ severity: 'unfit', what: `its policies cannot be checked: ${describeError(error)}`, todo }]
  }
}

function findingsOf(
  kind: string,
  all: readonly Policy[],
  used: readonly string[],
  possible: readonly string[],
): readonly Finding[] {
  const policies = all.filter(isForQuorum)
  const policiesOf = matcherOf(policies)
  return policies.flatMap((policy) => {
    const { name, pattern, definition } = policy
    const harms = HARMS.filter(({ key, applies }) => key in definition && applies(definition[key]))
    // One pattern for all keys of the policy.
    const excluded = new Set(harms.map(({ queues }) => (queues === PARTITION ? PARTITION : WAITING).source))
    const todo = `change its pattern to ^${[...excluded].map((source) => `(?!.*${source})`).join('')}.*?(?:${pattern})`
    return harms.flatMap(({ key, queues, losesData, effect }): readonly Finding[] => {
      const isHarmed = (queue: string): boolean => queues.test(queue) && policiesOf(queue).includes(policy)
      const inUse = used.find(isHarmed)
      const queue = inUse ?? possible.find(isHarmed)
      if (queue === undefined && compiled(pattern)) return []
      const scope = queue
        ? `${inUse ? 'matches' : 'would match'} queue ${JSON.stringify(queue)}`
        : 'has a pattern that could not be evaluated'
      const what = `${kind} ${JSON.stringify(name)} ${scope}; its ${key} ${effect}`
      return [{ severity: losesData && inUse ? 'unsafe' : 'advice', what, todo }]
    })
  })
}

/** When a classic queue recovers, RabbitMQ applies its length limit before its `overflow`, and so drops its head. */
function lengthLimitFindings(
  queues: readonly Listed[],
  ...kinds: readonly (readonly Policy[])[]
): readonly Finding[] {
  const matchers = kinds.map((policies) => matcherOf(policies.filter(isForClassic)))
  const isCut = ({ name, type, durable, arguments: args = {} }: Listed): boolean => {
    if (type !== 'classic' || !durable) return false
    const policies = matchers.flatMap((policiesOf) => policiesOf(name))
    const valuesOf = (key: string): readonly unknown[] =>
      [args[`x-${key}`], ...policies.map(({ definition }) => definition[key])].filter(
        (one) => one !== undefined,
      )
    const limit = Math.min(...[...valuesOf('max-length'), ...valuesOf('max-length-bytes')].map(Number))
    // The argument takes precedence. A limit of 0, as under the name of an ordered queue, keeps no message.
    return limit > 0 && Number.isFinite(limit) && String(valuesOf('overflow')[0]).startsWith('reject-publish')
  }
  return queues.filter(isCut).map(({ name }) => ({
    severity: 'unsafe',
    what: `classic queue ${JSON.stringify(name)} refuses messages at its length limit; a restart counts unacknowledged messages too, and drops the oldest beyond it`,
    todo: 'declare a queue with { replicated: true } or without the limit, and move the messages there with fenbu mq move',
  }))
}

/** Finds the policies that can apply to a queue: the matching ones with the highest priority. RabbitMQ picks any one of them. */
function matcherOf(policies: readonly Policy[]): (queue: string) => readonly Policy[] {
  const patterns = policies.map(({ pattern }) => compiled(pattern))
  return (queue) => {
    const matching = policies.filter((_, at) => patterns[at]?.test(queue))
    const highest = Math.max(...matching.map(({ priority }) => priority))
    return matching.filter(({ priority }) => priority === highest)
  }
}

function isForQuorum(policy: Policy): boolean {
  return (
    ['all', 'queues', 'quorum_queues'].includes(policy['apply-to']) &&
    !Object.keys(policy.definition).some((key) => NOT_FOR_QUORUM.test(key))
  )
}

function isForClassic(policy: Policy): boolean {
  return ['all', 'queues', 'classic_queues'].includes(policy['apply-to'])
}

/** Undefined for PCRE syntax that JavaScript lacks, or would read as a literal letter. */
function compiled(pattern: string): RegExp | undefined {
  try {
    const escapes = pattern.match(/\\./gs) ?? []
    const isForeign =
      escapes.some((one) => /(?![bBdDsSwWnrt])[a-zA-Z]/.test(one)) || /\[:\^?\w+:\]/.test(pattern)
    return isForeign ? undefined : new RegExp(pattern)
  } catch {
    return undefined
  }
}
