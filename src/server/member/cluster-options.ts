import { runDetached } from '../../platform/async-context/index.ts'
import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  stringOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { type Address, checkServerSecret, formatAddress, parseAddress } from '../../platform/host/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import { HEARTBEATS_MIN, LOG_DEFAULTS } from '../../protocols/consensus/index.ts'

const ON_PROBLEM = new UserHook('onProblem')

const CONSENSUS_NAMES = ['raft', 'zab', 'paxos'] as const

/** A consensus protocol: Raft, ZAB or Multi-Paxos. */
export type ConsensusName = (typeof CONSENSUS_NAMES)[number]

/** Options that make a server a member of a cluster. */
export interface ClusterOptions {
  /**
   * `host:port` of all initial members, including this server. Give every server the same list. Once a server has
   * joined, it reads the members from its data, and the list only has to contain its own address.
   */
  readonly members: readonly string[]
  /**
   * The consensus protocol, the same on all members and at every start. Default `raft`, the only one that can change
   * its members. Clusters on `zab` and `paxos` are experimental.
   */
  readonly consensus?: ConsensusName
  /** Address at which the other members reach this server. Default: the `host:port` that it listens on. */
  readonly address?: string
  /**
   * Shared secret of at least 16 characters, the same on all members. Without it or `certificateName`, only loopback
   * peers are accepted.
   */
  readonly secret?: string
  /**
   * Name that members' certificates carry and clients' certificates do not. Requires `tls` with client certificates.
   */
  readonly certificateName?: string
  /**
   * Receives problems that an operator should look at, such as an unreachable member. Default: `process.emitWarning`.
   */
  readonly onProblem?: (problem: string) => void
  /**
   * With false, a member that has joined its cluster before is ready without a majority. It serves AP data sets while it
   * waits in either case. Default true.
   */
  readonly waitForMajority?: boolean
  /**
   * Time without contact from the leader before a member starts an election, in ms; Raft and Multi-Paxos add a random
   * time up to as much again. Default 500; at least four times `heartbeatMs`. If it is less than twice the round trip
   * between members, leaders are deposed. If it is too large, failover is slow when the leader hangs.
   */
  readonly electionTimeoutMs?: number
  /**
   * Interval of the leader's heartbeats, in ms. Default 50; at least 25, the tick of a replica. A larger one saves
   * traffic, and delays the failover after a crash by as much.
   */
  readonly heartbeatMs?: number
}

export interface ResolvedClusterOptions {
  readonly members: readonly string[]
  readonly consensus: ConsensusName
  readonly address: string
  readonly secret: string | undefined
  readonly certificateName: string | undefined
  readonly onProblem: (problem: string) => void
  readonly waitForMajority: boolean
  readonly timing: { readonly electionTimeoutMs: number; readonly heartbeatMs: number }
}

const WHERE = 'startServer'
const NAMES: readonly (keyof ClusterOptions)[] = [
  'members',
  'consensus',
  'address',
  'secret',
  'certificateName',
  'onProblem',
  'waitForMajority',
  'electionTimeoutMs',
  'heartbeatMs',
]

export function resolveClusterOptions(
  options: ClusterOptions,
  listens: Address,
  requiresAuth: boolean,
): ResolvedClusterOptions {
  checkKnownOptions(WHERE, options, NAMES)
  const { secret, certificateName, onProblem: report = warn } = options
  const onProblem = (problem: string): void =>
    runDetached(() =>
      ON_PROBLEM.call(
        () => report(problem),
        () => `with "${problem}"`,
      ),
    )
  if (secret !== undefined) checkServerSecret(`${WHERE}: cluster.secret`, secret)
  if (requiresAuth && secret === undefined && certificateName === undefined)
    throw invalidOption(
      WHERE,
      'cluster.secret',
      secret,
      'a secret (--users or --cluster-secret-file) when requireAuth or mq.users is set (--require-auth, --amqp-users); without one, any local process could join and read all data',
    )
  const { consensus = 'raft' } = options
  if (!CONSENSUS_NAMES.includes(consensus))
    throw invalidOption(WHERE, 'cluster.consensus', consensus, `one of ${CONSENSUS_NAMES.join(', ')}`)
  const own = stringOption(WHERE, 'cluster.address', options.address, formatAddress(listens))
  if (!Array.isArray(options.members) || options.members.length === 0)
    throw invalidOption(WHERE, 'cluster.members', options.members, 'a list of host:port')
  const members = options.members.map((member) => formatAddress(parseAddress(member)))
  const address = formatAddress(parseAddress(own))
  if (!members.includes(address))
    throw invalidOption(
      WHERE,
      'cluster.members',
      members.join(', '),
      `a list that contains this server's address, ${address}; set cluster.address (--address) if that address is wrong`,
    )
  const waitForMajority = booleanOption(WHERE, 'cluster.waitForMajority', options.waitForMajority, true)
  const timing = resolveTiming(options)
  return { members, consensus, address, secret, certificateName, onProblem, waitForMajority, timing }
}

function resolveTiming(options: ClusterOptions): ResolvedClusterOptions['timing'] {
  const whole = (name: 'electionTimeoutMs' | 'heartbeatMs', min: number, max: number): number =>
    wholeNumberOption(WHERE, `cluster.${name}`, options[name], LOG_DEFAULTS[name], min, max)
  const heartbeatMs = whole('heartbeatMs', 25, 15_000)
  const electionTimeoutMs = whole('electionTimeoutMs', 100, 60_000)
  if (electionTimeoutMs < HEARTBEATS_MIN * heartbeatMs)
    throw invalidOption(
      WHERE,
      'cluster.electionTimeoutMs',
      electionTimeoutMs,
      `an election timeout (--election-timeout) of at least ${HEARTBEATS_MIN} heartbeats (--heartbeat), ${HEARTBEATS_MIN * heartbeatMs} ms`,
    )
  return { electionTimeoutMs, heartbeatMs }
}

function warn(problem: string): void {
  process.emitWarning(problem, 'FenbuClusterWarning')
}
