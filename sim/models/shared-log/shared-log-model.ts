import { chance, type Model } from '../../simulator/index.ts'
import { PROBE, randomTransfer } from '../atomic-commit/transfer.ts'
import { ELECTION_TIMEOUT_MS, randomRaftSettings } from '../raft/raft-settings.ts'
import { SharedLogCluster } from './shared-log-cluster.ts'
import type { SharedLogTypes } from './shared-log-types.ts'

/** Three servers with a replicated decision log, any of which may take over as coordinator at any time. */
export const sharedLogModel: Model<SharedLogTypes> = {
  name: '2pc-shared',
  about: 'two-phase commit with a Raft-replicated decision log and coordinator failover',
  nodes: [3],
  tickMs: 20,
  timeoutMs: ELECTION_TIMEOUT_MS,
  chaosMs: 5_000,
  recoveryMs: 15_000,
  transport: 'connections',
  counters: ['election', 'decision taken over', 'late decision refused', 'doubt'],
  settings: (random, nodes) => ({ ...randomRaftSettings(random, nodes), founders: nodes, unrest: 0 }),
  operation: (random) => ({ ...randomTransfer(random), takesOver: chance(random, 0.1) }),
  probe: { ...PROBE, takesOver: true },
  begin: (run) => new SharedLogCluster(run),
}
