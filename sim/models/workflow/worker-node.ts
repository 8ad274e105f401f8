import type { Run, WorkerWorld } from '../../../src/workflow/core/index.ts'
import { between, type ModelNode } from '../../simulator/index.ts'
import { startOrder } from './caller.ts'
import { Driver } from './driver.ts'
import type { Process } from './process.ts'
import { LEASE_MS, type WorkflowTypes } from './workflow-types.ts'

/** A process that starts, claims and executes runs. After a graceful stop, a new worker takes its place while it drains. */
export class WorkerNode implements ModelNode<WorkflowTypes> {
  readonly #process: Process
  #world: WorkerWorld & { isStopping: boolean }

  constructor(worker: Process) {
    this.#process = worker
    this.#world = this.#newWorld()
  }

  tick(): void {
    const { connections } = this.#process
    const execute = this.#executor()
    connections.query({ type: 'claim', token: connections.token() }, (rows) => rows?.forEach(execute))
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
    return (claimed) => new Driver(this.#process, claimed, world).advance()
  }

  #newWorld(): WorkerWorld {
    const { connections, random } = this.#process
    return {
      workerId: connections.token(),
      leaseMs: LEASE_MS,
      isStopping: false,
      isTesting: false,
      nowMs: () => connections.nowMs(),
      token: () => connections.token(),
      jitter: () => between(random, 0, 1),
    }
  }
}
