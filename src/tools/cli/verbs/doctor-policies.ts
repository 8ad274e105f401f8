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
  readonly applies: (value: unknown, definition: Policy['definition']) => boolean
  readonly queues: RegExp
  readonly losesData: boolean
  readonly effect: string
}

const WAITING = /\.(delay\.\d+s|retry\.\d+)$/
const PARTITION = /\.part\.\d+$/
const DEAD = /\.dead$/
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
  ...['expires', 'message-ttl', 'max-length', 'max-length-bytes'].map((key) => ({
    key,
    applies: (_: unknown, { overflow }: Policy['definition']) =>
      !key.startsWith('max-length') || !String(overflow).startsWith('reject-publish'),
    queues: DEAD,
    losesData: true,
    effect: 'removes dead letters',
  })),
]

/** RabbitMQ does not apply a policy with one of these keys to a quorum queue. */
const NOT_FOR_QUORUM =
  /^(ha-.*|max-priority|queue-mode|queue-master-locator|max-age|stream-max-segment-size-bytes|initial-cluster-size)$/

export const POLICIES_UNCHECKED: Finding = {
  severity: 'advice',
  what: 'its policies were not checked, nor its queues; some policies and length limits make it lose messages',
  todo: 'add --management http://user:password@host:15672',
}

/**
 * The policies of a virtual host that harm the client's delay queues, retry queues, partitions or dead-letter queues, and the
 * queues that a restart of RabbitMQ cuts.
 */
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
      ...queues.filter(({ name, type }) => type === 'quorum' || (type === 'classic' && DEAD.test(name))),
      ...exchanges.filter(({ name }) => WAITING.test(name)).map(({ name }) => ({ name, type: 'quorum' })),
    ]
    // The first delay, retry or dead letter creates its queue. A catch-all pattern is found on an empty broker too.
    const possible = [
      ...queues.filter(({ name }) => !HELPER.test(name)),
      { name: 'example', type: 'classic' },
    ].flatMap(({ name, type }) => [
      { name: `${name}.delay.2s`, type: 'quorum' },
      { name: `${name}.retry.1000`, type: 'quorum' },
      { name: `${name}.dead`, type },
    ])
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
  used: readonly Listed[],
  possible: readonly Listed[],
): readonly Finding[] {
  const ofQuorum = matcherOf(all.filter(isForQuorum))
  const ofClassic = matcherOf(all.filter(isForClassic))
  return all.flatMap((policy) => {
    const { name, pattern, definition } = policy
    // Of the queues that can be harmed, only a dead-letter queue can be classic.
    const harms = HARMS.filter(
      ({ queues }) => isForQuorum(policy) || (queues === DEAD && isForClassic(policy)),
    ).filter(({ key, applies }) => key in definition && applies(definition[key], definition))
    // One pattern for all keys of the policy.
    const excluded = new Set(
      harms.map(({ queues }) => ([PARTITION, DEAD].includes(queues) ? queues : WAITING).source),
    )
    const todo = `change its pattern to ^${[...excluded].map((source) => `(?!.*${source})`).join('')}.*?(?:${pattern})`
    return harms.flatMap(({ key, queues, losesData, effect }): readonly Finding[] => {
      const isHarmed = ({ name: queue, type }: Listed): boolean =>
        queues.test(queue) &&
        (type === 'quorum' ? ofQuorum : ofClassic)(queue).includes(policy) &&
        !(queues === DEAD && isOnlyForDeadLetters(policy, queue))
      const inUse = used.find(isHarmed)
      const queue = (inUse ?? possible.find(isHarmed))?.name
      if (queue === undefined && compiled(pattern)) return []
      const scope = queue
        ? `${inUse ? 'matches' : 'would match'} queue ${JSON.stringify(queue)}`
        : 'has a pattern that could not be evaluated'
      const what = `${kind} ${JSON.stringify(name)} ${scope}; its ${key} ${effect}`
      return [{ severity: losesData && inUse ? 'unsafe' : 'advice', what, todo }]
    })
  })
}

/** A pattern that leaves out the queue itself and its retries sets the retention of the dead letters on purpose. */
function isOnlyForDeadLetters({ pattern }: Policy, deadQueue: string): boolean {
  const queue = deadQueue.replace(DEAD, '')
  return ![queue, `${queue}.retry.1000`].some((name) => compiled(pattern)?.test(name))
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
