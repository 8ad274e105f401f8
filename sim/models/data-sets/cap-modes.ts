import type { ApType, ReadLevel, VersionVector } from '../../../src/protocols/data-sets/index.ts'
import type { ApResult } from '../../../src/server/data-sets/core/index.ts'
import type { Cluster, Model } from '../../simulator/index.ts'
import type { RaftSettings } from '../raft/raft-settings.ts'
import { type ApCluster, apDataModel } from './ap-model.ts'
import type { ApOperation, ApSettings } from './ap-node.ts'
import { type CpCluster, cpDataModel } from './cp-model.ts'
import type { CpOperation } from './cp-node.ts'

/** One way to count visitors. Every write adds one visitor, and every read returns their number. */
export interface CapMode {
  readonly name: string
  readonly model: Model
  settings(nodes: number): unknown
  write(visitor: number): CpOperation | ApOperation
  readonly read: CpOperation | ApOperation
  /** The identity of an acknowledged write, from its result. */
  written(result: unknown): VersionVector
  /** The writes that a read included, from its result. */
  seen(result: unknown): VersionVector
  /** The writes that a node has. */
  writesAt(cluster: Cluster, node: number): VersionVector
  /** Number of acknowledged visitors that a node's count leaves out. */
  lost(cluster: Cluster, node: number, acknowledged: readonly number[]): number
  /** Undefined if no server leads. */
  leader(cluster: Cluster): number | undefined
}

const versionAsVector = (sequence: number): VersionVector => [{ replica: 'log', sequence }]
const keyOf = (visitor: number): string => `v${visitor}`

/** Each visitor is a key. */
function cpMode(name: string, read: ReadLevel): CapMode {
  const nodesOf = (cluster: Cluster) => (cluster as unknown as CpCluster).nodes
  return {
    name,
    model: cpDataModel as Model,
    settings: (nodes): RaftSettings => ({
      nodes,
      founders: nodes,
      snapshotAfter: 100_000,
      unrest: 0,
      options: {},
    }),
    write: (visitor) => ({ f: 'put', key: keyOf(visitor), value: 'true' }),
    read: { f: 'count', read },
    written: (version) => versionAsVector(version as number),
    seen: (result) => versionAsVector((result as { readonly version: number }).version),
    writesAt: (cluster, node) => versionAsVector(nodesOf(cluster)[node]!.machine.version),
    lost: (cluster, node, acknowledged) =>
      acknowledged.filter((visitor) => nodesOf(cluster)[node]!.valueAt(keyOf(visitor)) === undefined).length,
    leader: (cluster) => {
      const leader = nodesOf(cluster).findIndex(({ raft }) => raft.log.status().role === 'leader')
      return leader === -1 ? undefined : leader
    },
  }
}

function apMode(crdt: ApType, write: (visitor: number) => ApOperation): CapMode {
  const nodesOf = (cluster: Cluster) => (cluster as unknown as ApCluster).nodes
  return {
    name: `AP ${crdt}`,
    model: apDataModel as Model,
    settings: (): ApSettings => ({ snapshotAfter: 100_000, partBytes: 128 * 1024 }),
    write,
    read: { f: 'count', crdt },
    written: (result) => (result as ApResult).dots,
    seen: (result) => (result as { readonly vector: VersionVector }).vector,
    writesAt: (cluster, node) => nodesOf(cluster)[node]!.machine.state.vector,
    lost: (cluster, node, acknowledged) => acknowledged.length - nodesOf(cluster)[node]!.count(crdt),
    leader: () => undefined,
  }
}

/** The modes that `npm run cap` compares, from the most consistent to the most available. */
export const CAP_MODES: readonly CapMode[] = [
  cpMode('CP linearizable', 'linearizable'),
  cpMode('CP bounded staleness', { maxStalenessMs: 2_000 }),
  cpMode('CP sequential', 'sequential'),
  cpMode('CP local', 'local'),
  apMode('counter', () => ({ f: 'update', crdt: 'counter', key: '', value: '1' })),
  apMode('set', (visitor) => ({ f: 'update', crdt: 'set', key: keyOf(visitor), value: 'true' })),
  apMode('map', (visitor) => ({ f: 'update', crdt: 'map', key: keyOf(visitor), value: 'true' })),
  apMode('register', () => ({ f: 'addOne' })),
]
