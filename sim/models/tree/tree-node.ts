import {
  Coordinator,
  type CoordinatorWorld,
  resolveServerOptions,
} from '../../../src/server/coordination/core/index.ts'
import { type Host, type ModelNode, seededRandom } from '../../simulator/index.ts'
import type { RaftTypes } from '../raft/raft-cluster.ts'
import type { LogMachine } from '../replicated-log/log-machine.ts'
import type { TreeClient } from './tree-client.ts'
import type { TreeLink } from './tree-link.ts'
import { TreeLog, type TreeLogNode } from './tree-log.ts'
import { TreeMachine } from './tree-machine.ts'
import type { TreeTypes } from './tree-types.ts'

/** A server of a replicated tree: its coordinator above the log, and the connections of its clients. */
export class TreeNode implements ModelNode<TreeTypes> {
  readonly coordinator: Coordinator
  readonly links: Set<TreeLink> = new Set()
  readonly #host: Host<TreeTypes>
  readonly #clients: readonly TreeClient[]
  readonly #access: TreeLog
  readonly #log: TreeLogNode
  /** Callbacks that the coordinator deferred until all pending input is handled. */
  readonly #soon: (() => void)[] = []
  #isServing = false

  constructor(
    host: Host<TreeTypes>,
    sessionTickMs: number,
    clients: readonly TreeClient[],
    startLog: (host: Host<RaftTypes>, machine: LogMachine) => TreeLogNode,
  ) {
    this.#host = host
    this.#clients = clients
    this.#access = new TreeLog(host, (data) => this.coordinator.reported(data))
    const options = resolveServerOptions({ tickMs: sessionTickMs })
    this.coordinator = new Coordinator(this.#world(), this.#access, options, 'model')
    const machine = new TreeMachine(this.coordinator, () => {
      this.#access.replaced()
      this.coordinator.replaced()
    })
    this.#log = startLog(this.#access.hostOfLog, machine)
    this.#access.log = this.#log
  }

  get appliedIndex(): number {
    return this.#log.appliedIndex
  }

  /** A crash point; false if the node has crashed. */
  reaches(): boolean {
    return this.#host.reaches()
  }

  tick(): void {
    if (!this.#isServing) this.coordinator.start(false)
    this.#isServing = true
    this.#log.tick()
    this.#process()
  }

  receive(from: number, message: TreeTypes['message']): void {
    if (message.type === 'forward' || message.type === 'forward-ended') this.#access.receive(from, message)
    else this.#log.receive(from, message)
    this.#process()
  }

  written(write: number): void {
    this.#log.written(write)
    this.#process()
  }

  unreachable(peer: number): void {
    this.#log.unreachable(peer)
    this.#access.unreachable(peer)
    this.#process()
  }

  request(request: number, operation: TreeTypes['operation']): void {
    if (operation.f === 'transfer') this.#log.request(request, operation)
    else
      this.#clients[operation.session]!.ask(this, request, operation, (...answer) =>
        this.#host.answer(...answer),
      )
    this.#process()
  }

  #process(): void {
    for (let isBusy = true; isBusy; ) {
      isBusy = this.#access.poll()
      for (const link of this.links) isBusy = link.work() || isBusy
      if (this.#soon.length === 0) continue
      for (const action of this.#soon.splice(0)) {
        action()
        isBusy = true
      }
    }
  }

  #world(): CoordinatorWorld {
    const host = this.#host
    return {
      clock: { monotonicMs: () => host.monotonicMs, wallMs: () => host.wallMs },
      timers: {
        after: (delayMs, action) => {
          let isCancelled = false
          host.after(delayMs, () => {
            if (isCancelled) return
            action()
            this.#process()
          })
          return {
            cancel: () => {
              isCancelled = true
            },
          }
        },
      },
      random: seededRandom(host.seed),
      soon: (action) => void this.#soon.push(action),
      // The model has no authentication.
      sha1: () => '',
    }
  }
}
