import { checkKnownOptions, invalidOption, stringOption } from '../base/index.ts'
import { type Address, formatAddress, parseAddress } from '../host/index.ts'

export interface ClusterOptions {
  /**
   * `host:port` of all servers that found the cluster, this one among them; the same list for each. Once a server is a
   * member, its data says who the others are, and the list only has to name itself.
   */
  readonly members: readonly string[]
  /** Where the others reach this server. Default: `host:port` that it listens on. */
  readonly address?: string
  /** The same for all members, 16 characters or more. Without one the cluster keeps to one machine. */
  readonly secret?: string
  /** Members have a certificate that carries this name, clients have others. Needs `tls` with client certificates. */
  readonly certificateName?: string
  /** Told of what people should look at, such as a member that cannot be reached. Default: a warning of the process. */
  readonly onProblem?: (problem: string) => void
}

export interface ResolvedClusterOptions {
  readonly members: readonly string[]
  readonly address: string
  readonly secret: string | undefined
  readonly certificateName: string | undefined
  readonly onProblem: (problem: string) => void
}

const WHERE = 'startServer'
const NAMES: readonly (keyof ClusterOptions)[] = [
  'members',
  'address',
  'secret',
  'certificateName',
  'onProblem',
]

export function resolveClusterOptions(
  options: ClusterOptions,
  listens: Address,
  requiresAuth: boolean,
): ResolvedClusterOptions {
  checkKnownOptions(WHERE, options, NAMES)
  const { secret, certificateName, onProblem = warn } = options
  if (requiresAuth && secret === undefined && certificateName === undefined)
    throw invalidOption(
      WHERE,
      'cluster.secret',
      secret,
      'one (--cluster-secret-file) together with requireAuth, or anybody on this machine could join and read everything',
    )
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
      `a list with this server in it, which the others reach at ${address}; set cluster.address if that is wrong`,
    )
  return { members, address, secret, certificateName, onProblem }
}

function warn(problem: string): void {
  process.emitWarning(problem, 'FenbuClusterWarning')
}
