import { chance, type Model } from '../../sim/index.ts'
import { drawTransfer, PROBE } from '../atomic-commit/transfer.ts'
import { drawRaftSettings, ELECTION_TIMEOUT_MS } from '../raft/raft-settings.ts'
import { OfficeCluster } from './office-cluster.ts'
import type { OfficeTypes } from './office-types.ts'

/** Three servers with a replicated decision log, any of which may take over as coordinator at any time. */
export const sharedOfficeModel: Model<OfficeTypes> = {
  name: '2pc-shared',
  about: 'two-phase commit with a Raft-replicated decision log and coordinator failover',
  nodes: [3],
  tickMs: 20,
  timeoutMs: ELECTION_TIMEOUT_MS,
  chaosMs: 5_000,
  recoveryMs: 15_000,
  transport: 'connections',
  counters: ['election', 'decision taken over', 'late decision refused', 'doubt'],
  settings: (random, nodes) => ({ ...drawRaftSettings(random, nodes, 0), founders: nodes, unrest: 0 }),
  operation: (random) => ({ ...drawTransfer(random), takesOffice: chance(random, 0.1) }),
  probe: { ...PROBE, takesOffice: true },
  begin: (run) => new OfficeCluster(run),
}
