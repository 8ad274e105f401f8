import type { Outcome } from '../../../src/platform/base/index.ts'
import { PASSWORD_BYTES } from '../../../src/protocols/zookeeper/index.ts'
import { TreeConnection } from './tree-connection.ts'
import type { TreeNode } from './tree-node.ts'
import type { TreeOperation } from './tree-types.ts'

/** Receives the clients' observations and violations. */
export interface TreeWatch {
  /** Simulated real time. */
  readonly nowMs: number
  violated(invariant: string, detail: string): void
  saw(counter: string): void
  /** Starts a connection's row of znodes, which must have no gaps and contain at least the `answered` ones. */
  row(): Row
  /** A write with that zxid was answered. */
  wrote(zxid: bigint): void
}

/** A sequence of znodes that one connection creates in order. */
export interface Row {
  readonly name: string
  asked: number
  answered: number
}

/** Reports the outcome of a client request. */
export type Answer = (request: number, outcome: Outcome, value?: unknown) => void

/** One client, with its session state across connections. */
export class TreeClient {
  readonly watch: TreeWatch
  /** The requested session timeout. */
  readonly timeoutMs: number
  id = 0n
  password: Uint8Array = new Uint8Array(PASSWORD_BYTES)
  grantedMs = 0
  lastZxid = 0n
  /** The session must not expire before this time. */
  leaseEndsMs = 0
  #connection: TreeConnection | undefined

  constructor(watch: TreeWatch, timeoutMs: number) {
    this.watch = watch
    this.timeoutMs = timeoutMs
  }

  /** Runs the operation on that node. A connection to another node is left open, for the server to detect. */
  ask(node: TreeNode, request: number, operation: TreeOperation, answer: Answer): void {
    if (this.#connection?.node !== node || this.#connection.isFinished || this.#connection.isIgnored) {
      if (this.#connection?.node === node) this.#connection.hangUp()
      this.#connection = new TreeConnection(this, node, answer)
    }
    this.#connection.ask(request, operation)
  }

  isAt(connection: TreeConnection): boolean {
    return this.#connection === connection
  }

  /** Drops the session; the next connection starts a new one. */
  forget(): void {
    this.id = 0n
    this.password = new Uint8Array(PASSWORD_BYTES)
    this.leaseEndsMs = 0
  }
}
