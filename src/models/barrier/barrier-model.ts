import { type Cluster, type Model, pick, type Run, seededRandom } from '../../sim/index.ts'
import type { BarrierTypes, Story } from './barrier-types.ts'
import { Caller } from './caller.ts'
import { Deeds } from './deeds.ts'
import { GuardedService } from './guarded-service.ts'
import { MarkTable } from './mark-table.ts'

const STORIES: readonly Story[] = ['confirmed', 'cancelled', 'given up', 'delivered', 'id reused']
const SHARES = {
  'came twice': 0.9,
  'too late': 0.9,
  'called off before it came': 0.9,
  reused: 0.9,
  'waited for its copy': 0.9,
  'waited for its rival': 0.9,
  'rolled back under a waiter': 0.8,
  'died at work': 0.5,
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
  operation: (random) => pick(random, STORIES),
  begin,
}

function begin(run: Run<BarrierTypes>): Cluster<BarrierTypes> {
  const deeds = new Deeds(run)
  const nodes: { readonly service: GuardedService; readonly caller: Caller }[] = []
  return {
    emptyDisk: () => new MarkTable((commit) => deeds.committed(commit)),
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
          deeds.answered(message)
          caller.answered(message)
        },
        written: () => service.written(),
        request: (request, story) => caller.begin(request, story),
      }
    },
    stopped(node) {
      if (nodes[node]!.service.isAtWork) run.saw('died at work')
    },
    isSettled: () => nodes.every(({ caller }) => caller.isIdle),
    // `Effects` checks each commit and each answer as it happens.
    checkNode() {},
    checkAll() {},
    checkCalls() {},
  }
}
