import type { ExploredModel } from '../../simulator/index.ts'
import { FIXED_GROUP_MODEL, randomFixedGroupSettings } from '../replicated-log/fixed-group-model.ts'
import { fingerprintUnit } from '../replicated-log/log-disk.ts'
import { ZabCluster, type ZabTypes } from './zab-cluster.ts'

/** Groups of three or five nodes that keep a map by ZAB, over ordered connections as the protocol assumes. */
export const zabModel: ExploredModel<ZabTypes> = {
  ...FIXED_GROUP_MODEL,
  name: 'zab',
  about: 'a map replicated by ZAB: election, discovery, synchronization, broadcast',
  transport: 'connections',
  messageTypes: ['NOTIFICATION', 'ACKEPOCH', 'NEWLEADER', 'ACKLD', 'UPTODATE', 'PROPOSE', 'ACK', 'snapshot'],
  counters: ['election', 'entries truncated', 'snapshot installed', 'entries read back', 'unknown outcome'],
  settings: randomFixedGroupSettings,
  begin: (run) => new ZabCluster(run),
  fingerprintData: fingerprintUnit,
  exploration: {
    nodes: 3,
    settings: { nodes: 3, snapshotAfter: 1000, transfers: 0, bursts: 0, options: {} },
    operations: [{ f: 'put', key: 'a', value: 'x' }],
    bounds: { operations: 1, waits: 1, crashes: 0, copies: 0, breaks: 0 },
    // Ids break ties between votes.
    interchangeable: false,
    goals: ['election'],
  },
}

/** The ZAB model on a network that also loses, duplicates and reorders single messages. */
export const zabDatagramsModel: ExploredModel<ZabTypes> = {
  ...zabModel,
  name: 'zab-datagrams',
  about: 'zab with lost, duplicated and reordered messages',
  transport: 'datagrams',
  // ZAB assumes FIFO channels. If each window is reordered, a follower gains about one PROPOSE per heartbeat.
  recoveryMs: 60_000,
}
