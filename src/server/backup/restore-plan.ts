import { resolve, sep } from 'node:path'
import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { formatAddress, parseAddress } from '../../platform/host/index.ts'
import type { ConsensusName } from '../member/cluster-options.ts'
import { CONSENSUS_PROTOCOLS } from '../member/consensus-protocols.ts'
import type { RestoreOptions } from './types.ts'

/** The checked options of a restore. */
export interface RestorePlan {
  /** Absolute paths. */
  readonly folders: readonly string[]
  /** One for each directory. Undefined for a standalone server. */
  readonly addresses: readonly string[] | undefined
  readonly consensus: ConsensusName | undefined
  readonly ledger: string
  readonly newLedger: boolean
  readonly idGap: number
  readonly force: boolean
}

const WHERE = 'restoreBackup'
const NAMES: readonly (keyof RestoreOptions)[] = [
  'data',
  'cluster',
  'consensus',
  'ledger',
  'newLedger',
  'idGap',
  'force',
  'onProgress',
  'signal',
]
const MEMBERS_MAX = 31
const ID_GAP_MAX = 10 ** 15

/** Throws `OPTION_…` or `HOST_…`. */
export function planRestore(options: RestoreOptions): RestorePlan {
  checkKnownOptions(WHERE, options, NAMES)
  const { data, cluster, consensus, ledger } = options
  const addresses = isTexts(cluster)
    ? cluster.map((member) => formatAddress(parseAddress(member)))
    : undefined
  if (
    cluster !== undefined &&
    (new Set(addresses).size !== addresses?.length || addresses.length > MEMBERS_MAX)
  )
    throw invalidOption(WHERE, 'cluster', cluster, `1 to ${MEMBERS_MAX} different addresses, as host:port`)
  if (consensus !== undefined && (!addresses || !Object.hasOwn(CONSENSUS_PROTOCOLS, consensus)))
    throw invalidOption(WHERE, 'consensus', consensus, 'raft, zab or paxos, and only together with cluster')
  const count = addresses?.length ?? 1
  const folders = isTexts(data) ? data.map((folder) => resolve(folder)) : []
  const overlaps = folders.some((one, i) => folders.some((other, j) => i !== j && isWithin(one, other)))
  if (folders.length !== count || overlaps)
    throw invalidOption(
      WHERE,
      'data',
      Array.isArray(data) ? data.join(', ') : data,
      addresses ? `${count} separate directories, one for each address of the cluster` : 'one directory',
    )
  if (!isTexts([ledger]) || folders.some((folder) => isWithin(resolve(ledger), folder)))
    throw invalidOption(
      WHERE,
      'ledger',
      ledger,
      'a directory outside the data directories, the same for every restore',
    )
  return {
    folders,
    addresses,
    consensus,
    ledger,
    newLedger: booleanOption(WHERE, 'newLedger', options.newLedger, false),
    idGap: wholeNumberOption(WHERE, 'idGap', options.idGap, 10 ** 9, 0, ID_GAP_MAX),
    force: booleanOption(WHERE, 'force', options.force, false),
  }
}

function isTexts(list: unknown): list is readonly string[] {
  return (
    Array.isArray(list) && list.length > 0 && list.every((text) => typeof text === 'string' && text !== '')
  )
}

function isWithin(path: string, folder: string): boolean {
  return (path + sep).startsWith(folder + sep)
}
