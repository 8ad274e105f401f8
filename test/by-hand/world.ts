import type { NodeId, RequestId, WriteId } from '../../src/protocols/consensus/index.ts'
import { type Environment, Process, type Role, type Shown } from './process.ts'

/** A pending event, which happens unless a fault prevents it. */
export type HandEvent<M> =
  | { readonly type: 'arrival'; readonly from: NodeId; readonly to: NodeId; readonly message: M }
  /** The oldest write of a process is durable (`disk`), or its work is done. */
  | { readonly type: 'done'; readonly node: NodeId; readonly incarnation: number; readonly what: string }

export interface Watcher {
  /** Adds a line to the trace. */
  told(node: NodeId, event: string): void
  answered?(request: RequestId, end: unknown): void
}

/**
 * A few manually driven processes. The test picks each event, drops messages and crashes processes at any output. Used
 * for golden traces and for trying every crash point.
 */
export class World<M extends Shown> implements Environment<M> {
  readonly #watcher: Watcher
  readonly #processes = new Map<NodeId, Process<M, never>>()
  /** In the order in which they would happen if nothing held them up. */
  events: readonly HandEvent<M>[] = []
  nowMs = 0

  constructor(watcher: Watcher) {
    this.#watcher = watcher
  }

  add<W extends { readonly id: WriteId }>(
    id: NodeId,
    role: Role<M, W>,
    counts: readonly number[] = [],
  ): void {
    const process = new Process(id, role, counts, this)
    this.#processes.set(id, process as unknown as Process<M, never>)
    process.start()
  }

  process(id: NodeId): Process<M, never> {
    return this.#processes.get(id)!
  }

  /** Lets an event happen; what was meant for a process that is gone is lost with it. */
  happen(event: HandEvent<M>): void {
    this.lose(event)
    const process = this.process(event.type === 'arrival' ? event.to : event.node)
    if (event.type === 'arrival') process.driver?.receive(event.from, event.message)
    else if (process.driver && process.incarnation === event.incarnation) {
      if (event.what === 'disk') process.completeWrite()
      else process.driver.vote?.(event.what)
    }
    process.stepped()
  }

  lose(event: HandEvent<M>): void {
    this.events = this.events.filter((other) => other !== event)
  }

  /** Advances time on all running processes. */
  pass(ms: number): void {
    this.nowMs += ms
    for (const process of this.#processes.values()) {
      process.driver?.tick()
      process.stepped()
    }
  }

  send(from: NodeId, to: NodeId, message: M): void {
    this.events = [...this.events, { type: 'arrival', from, to, message }]
  }

  begin(node: NodeId, incarnation: number, what: string): void {
    this.events = [...this.events, { type: 'done', node, incarnation, what }]
  }

  answer(request: RequestId, end: unknown): void {
    this.#watcher.answered?.(request, end)
  }

  trace(node: NodeId, event: string): void {
    this.#watcher.told(node, event)
  }
}
