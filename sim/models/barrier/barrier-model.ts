import { type Cluster, type Model, pick, type Run, seededRandom } from '../../simulator/index.ts'
import { BarrierTable } from './barrier-table.ts'
import type { BarrierTypes, CallSequence } from './barrier-types.ts'
import { Caller } from './caller.ts'
import { Effects } from './effects.ts'
import { GuardedService } from './guarded-service.ts'

const SEQUENCES: readonly CallSequence[] = ['confirmed', 'cancelled', 'given up', 'delivered', 'id reused']
const SHARES = {
  'duplicate call': 0.9,
  'too late': 0.9,
  'empty compensation': 0.9,
  reused: 0.9,
  'waited for a duplicate': 0.9,
  'waited for another operation': 0.9,
  'rolled back under a waiter': 0.8,
  'crashed in a transaction': 0.5,
  forgotten: 0.25,
  'done again after expiry': 0.5,
}

/** Each node has a database behind a barrier, and calls that of the next one. */
export const barrierModel: Model<BarrierTypes> = {
  name: 'barrier',
  about: 'the sub-transaction barrier under duplicate, concurrent, late and lost calls',
  nodes: [2, 3],
  tickMs: 100,
  timeoutMs: 200,
  chaosMs: 3_000,
  recoveryMs: 10_000,
  messageTypes: ['call', 'answer'],
  counters: Object.keys(SHARES),
  quota: { eventsPerRun: 2_000, shares: SHARES },
  probe: 'confirmed',
  settings: (random) => ({ workMs: pick(random, [0.2, 2, 10]), failing: pick(random, [0.05, 0.3]) }),
  operation: (random) => pick(random, SEQUENCES),
  begin,
}

function begin(run: Run<BarrierTypes>): Cluster<BarrierTypes> {
  const effects = new Effects(run)
  const nodes: { readonly service: GuardedService; readonly caller: Caller }[] = []
  return {
    emptyDisk: () => new BarrierTable((commit) => effects.committed(commit)),
    start(host, table) {
      const random = seededRandom(host.seed)
      const service = new GuardedService(host, table, run, random)
      const caller = new Caller(host, (host.node + 1) % run.nodes, random)
      nodes[host.node] = { service, caller }
      return {
        tick() {
          service.sweep()
          caller.repeat()
        },
        receive(from, message) {
          if (message.type === 'call') return service.called(from, message)
          effects.answered(message)
          caller.answered(message)
        },
        written: () => service.written(),
        request: (request, sequence) => caller.begin(request, sequence),
      }
    },
    stopped(node) {
      if (nodes[node]!.service.isAtWork) run.saw('crashed in a transaction')
    },
    isSettled: () => nodes.every(({ caller }) => caller.isIdle),
    // `Effects` checks each commit and each answer as it happens.
    checkNode() {},
    checkAll() {},
    checkCalls() {},
  }
}
