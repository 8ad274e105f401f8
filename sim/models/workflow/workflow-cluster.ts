import { type Cluster, type ModelNode, type Run, seededRandom } from '../../simulator/index.ts'
import { BarrierTable } from '../barrier/barrier-table.ts'
import { GuardedService } from '../barrier/guarded-service.ts'
import { startOrder } from './caller.ts'
import { Connections } from './connections.ts'
import { DatabaseNode } from './database-node.ts'
import { Ledger } from './ledger.ts'
import type { Process } from './process.ts'
import type { Statement, StepCall } from './statements.ts'
import { WorkerNode } from './worker-node.ts'
import { WorkflowDisk } from './workflow-disk.ts'
import { CHAOS_MS, DATABASE, SERVICE, type WorkflowTypes } from './workflow-types.ts'
import { WriteCoverage } from './write-coverage.ts'

/** The nodes of one simulation: the database, the guarded service and the workers. */
export function workflowCluster(run: Run<WorkflowTypes>): Cluster<WorkflowTypes> {
  const simulation = withHealing(run)
  const ledger = new Ledger(run)
  const coverage = new WriteCoverage(run)
  const received = new WeakSet<Statement>()
  const subjects = new Map<string, number>()

  function subjectOf(key: string): number {
    const subject = subjects.get(key) ?? subjects.size
    subjects.set(key, subject)
    return subject
  }

  return {
    emptyDisk() {
      const barrier = new BarrierTable(({ call, isDone }) =>
        isDone ? ledger.committed((call as StepCall).effect) : run.saw('empty compensation'),
      )
      return new WorkflowDisk(barrier, ({ rows, effect }) => {
        if (effect) ledger.committed(effect)
        for (const row of rows) {
          ledger.stored(row)
          coverage.stored(row)
        }
        ledger.keys.check()
      })
    },
    start(host, disk) {
      if (host.node === DATABASE) return new DatabaseNode(host, run, disk.runs, received)
      const connections = new Connections(host, run.nowMs)
      const random = seededRandom(host.seed)
      const started = { host, simulation, random, connections, ledger, coverage, subjectOf }
      return host.node === SERVICE ? serviceNode(started, disk.barrier) : new WorkerNode(started)
    },
    stopped: (node) => coverage.killed(node),
    isSettled: () => ledger.isSettled,
    // The ledger checks each commit and each answer as it happens.
    checkNode() {},
    checkAll() {},
    checkCalls() {},
  }
}

/** The service also starts, signals and cancels runs, so that such calls arrive while all workers are down. */
function serviceNode(caller: Process, table: BarrierTable): ModelNode<WorkflowTypes> {
  const { host, simulation, random, connections } = caller
  const service = new GuardedService(host, table, simulation, random)
  return {
    tick() {},
    written: () => service.written(),
    receive: (from, message) =>
      message.type === 'call' ? service.called(from, message) : connections.receive(message),
    request: (request, order) =>
      order === 'stop' ? host.answer(request, 'not-executed') : startOrder(caller, request, order),
  }
}

/** Ends the model's own random faults together with those of the plan. */
function withHealing(run: Run<WorkflowTypes>): Run<WorkflowTypes> {
  const healed = { ...run.settings, failing: 0, interrupted: 0 }
  return {
    nodes: run.nodes,
    get nowMs() {
      return run.nowMs
    },
    get settings() {
      return run.nowMs < CHAOS_MS ? run.settings : healed
    },
    saw: (counter) => run.saw(counter),
    violated: (invariant, detail) => run.violated(invariant, detail),
  }
}
