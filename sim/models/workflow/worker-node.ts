import {
  nextLimitOf,
  type Run,
  readmitted,
  TakeoverGrace,
  type WorkerWorld,
  withOnAbort,
} from '../../../src/workflow/core/index.ts'
import { between, chance, type ModelNode } from '../../simulator/index.ts'
import { Batches } from './batches.ts'
import { startOrder } from './caller.ts'
import { Driver } from './driver.ts'
import type { Process } from './process.ts'
import { LIMITS, scriptOf } from './script.ts'
import { LEASE_MS, TIMEOUT_MS, type WorkflowTypes } from './workflow-types.ts'

/** The share of the runs that wait for a slot after their claim, and of those, the share that is given back. */
const AHEAD_SHARE = 0.2
const GIVEN_BACK_SHARE = 0.3

/** A process that starts, claims and executes runs. After a graceful stop, a new worker takes its place while it drains. */
export class WorkerNode implements ModelNode<WorkflowTypes> {
  readonly #process: Process
  readonly #batches: Batches
  readonly #grace: TakeoverGrace
  #world: WorkerWorld & { isStopping: boolean }

  constructor(worker: Process) {
    this.#process = worker
    this.#batches = new Batches(worker)
    this.#grace = new TakeoverGrace(LEASE_MS, worker.connections.nowMs())
    this.#world = this.#newWorld()
  }

  tick(): void {
    const { connections } = this.#process
    const execute = this.#executor()
    const dueByMs = connections.nowMs()
    const expiredByMs = this.#grace.expiredByMs(dueByMs)
    connections.query({ type: 'admit', token: connections.token(), nowMs: dueByMs }, () => {})
    this.#batches.claim({ type: 'claim', token: connections.token(), dueByMs, expiredByMs }, (rows) => {
      if (rows) this.#grace.answered(connections.nowMs())
      rows?.forEach(execute)
    })
  }

  written(): void {}

  receive(_: number, message: WorkflowTypes['message']): void {
    this.#process.connections.receive(message)
  }

  request(request: number, operation: WorkflowTypes['operation']): void {
    if (operation === 'stop') {
      this.#world.isStopping = true
      this.#world = this.#newWorld()
      this.#process.host.answer(request, 'executed')
    } else startOrder(this.#process, request, operation, this.#executor())
  }

  /** A claim belongs to the worker that has sent it, even if that is stopping when the reply arrives. */
  #executor(): (claimed: Run) => void {
    const world = this.#world
    return (claimed) => {
      const { key, hasOnAbort = false } = scriptOf(claimed)
      const { random } = this.#process
      const execute = (): void =>
        new Driver(this.#process, this.#batches, withOnAbort(claimed, hasOnAbort), world).advance()
      if (key !== undefined && nextLimitOf(claimed.record, LIMITS)) this.#readmit(claimed)
      else if (key === undefined && claimed.takeovers === 0 && chance(random, AHEAD_SHARE))
        this.#keepWaiting(claimed, world, execute)
      else execute()
    }
  }

  /** Signals, cancellations, a stop and even a takeover can reach a run that is claimed ahead. */
  #keepWaiting(claimed: Run, world: WorkerWorld, execute: () => void): void {
    const { host, random, simulation } = this.#process
    simulation.saw('run claimed ahead')
    host.after(between(random, 0, LEASE_MS / 3), () => {
      if (!world.isStopping && !chance(random, GIVEN_BACK_SHARE)) return execute()
      simulation.saw('run given back')
      new Driver(this.#process, this.#batches, claimed, world, claimed.record.startedMs).advance()
    })
  }

  /** If this write is lost, the lease expires. */
  #readmit(claimed: Run): void {
    const { connections, simulation } = this.#process
    const run = { ...readmitted(claimed, claimed.record, connections.nowMs()), stamp: connections.token() }
    simulation.saw('run readmitted')
    connections.query({ type: 'replace', run, expected: claimed.stamp }, () => {})
  }

  #newWorld(): WorkerWorld {
    const { connections, random, simulation } = this.#process
    return {
      workerId: connections.token(),
      leaseMs: LEASE_MS,
      onAbortMs: TIMEOUT_MS,
      onAbortOf: () => 'unknown',
      isStopping: false,
      isTesting: false,
      requeueAtMs() {
        const isWanted = chance(random, simulation.settings.contended)
        if (isWanted) simulation.saw('slot given up')
        return isWanted ? connections.nowMs() : undefined
      },
      nowMs: () => connections.nowMs(),
      token: () => connections.token(),
      jitter: () => between(random, 0, 1),
    }
  }
}
