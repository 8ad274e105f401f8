import { type ExploredModel, pick } from '../../simulator/index.ts'
import { FIXED_GROUP_MODEL, randomFixedGroupSettings } from '../replicated-log/fixed-group-model.ts'
import { fingerprintUnit } from '../replicated-log/log-disk.ts'
import { MultiPaxosCluster, type MultiPaxosTypes } from './multi-paxos-cluster.ts'

/** Groups of three or five nodes that keep a map by Multi-Paxos. */
export const multiPaxosModel: ExploredModel<MultiPaxosTypes> = {
  ...FIXED_GROUP_MODEL,
  name: 'multi-paxos',
  about: 'a map replicated by Multi-Paxos: leader changes, holes, catch-up, snapshots',
  messageTypes: ['Prepare', 'Promise', 'Accept', 'Accepted', 'Heartbeat', 'Chosen', 'snapshot'],
  counters: [
    'election',
    'value recovered',
    'hole filled',
    'value filtered',
    'snapshot installed',
    'entries read back',
  ],
  settings: (random, nodes, profile) => {
    const settings = randomFixedGroupSettings(random, nodes, profile)
    if (profile?.lasting) return settings
    const own = {
      windowSlots: pick(random, [1, 3, 100, 100]),
      stickyLeader: pick(random, [true, true, false]),
    }
    return { ...settings, options: { ...settings.options, ...own } }
  },
  begin: (run) => new MultiPaxosCluster(run),
  fingerprintData: fingerprintUnit,
  exploration: {
    nodes: 3,
    // Leader stickiness depends on time, which the explorer abstracts away.
    settings: { nodes: 3, snapshotAfter: 1000, transfers: 0, bursts: 0, options: { stickyLeader: false } },
    operations: [{ f: 'put', key: 'a', value: 'x' }],
    bounds: { operations: 1, waits: 1, crashes: 0, copies: 0, breaks: 0 },
    // Each node owns its ballots.
    interchangeable: false,
    goals: ['election'],
  },
}
