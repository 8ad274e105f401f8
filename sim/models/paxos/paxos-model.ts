import type { ExploredModel } from '../../simulator/index.ts'
import { PaxosCluster } from './paxos-cluster.ts'
import type { PaxosTypes } from './paxos-types.ts'

/** Number of clients that propose different values for each decision. */
const RIVALS = 4
/** A decision that no planned operation uses, reserved for the probe. */
const PROBED_DECISION = 999

/** Independent single-decree Paxos instances with competing proposers. */
export const paxosModel: ExploredModel<PaxosTypes> = {
  name: 'paxos',
  about: 'single-decree Paxos with competing proposers',
  nodes: [3, 3, 5],
  tickMs: 20,
  timeoutMs: 200,
  chaosMs: 3_000,
  recoveryMs: 10_000,
  messageTypes: ['prepare', 'promise', 'accept', 'accepted', 'chosen'],
  spare: (nodes) => Math.floor((nodes - 1) / 2),
  counters: ['refused ballot', 'value adopted'],
  settings: () => null,
  operation: (_, number) => ({ decision: Math.floor(number / RIVALS), value: `v${number}` }),
  probe: { decision: PROBED_DECISION, value: 'probe' },
  begin: (run) => new PaxosCluster(run),
  exploration: {
    nodes: 3,
    settings: null,
    operations: [
      { decision: 0, value: 'red' },
      { decision: 0, value: 'blue' },
    ],
    bounds: { operations: 2, waits: 0, crashes: 0, copies: 0, breaks: 0 },
    interchangeable: false,
    goals: ['refused ballot'],
  },
}
