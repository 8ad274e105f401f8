import type { Fingerprint, Host, ModelNode } from '../../simulator/index.ts'
import type { Register, RegisterBug } from './register-types.ts'

/** Node 0 is the primary; the others store what it sends. */
export class RegisterNode implements ModelNode<Register> {
  readonly #host: Host<Register>
  readonly #bug: RegisterBug
  readonly #nodes: number
  readonly #waiting = new Map<number, number>()
  readonly claimed: number[] = []
  version: number
  durable: number

  constructor(host: Host<Register>, version: number, bug: RegisterBug, nodes: number) {
    this.#host = host
    this.#bug = bug
    this.#nodes = nodes
    this.version = version
    this.durable = version
  }

  copy(): RegisterNode {
    const copy = new RegisterNode(this.#host, this.version, this.#bug, this.#nodes)
    copy.durable = this.durable
    copy.claimed.push(...this.claimed)
    for (const [version, request] of this.#waiting) copy.#waiting.set(version, request)
    return copy
  }

  fingerprint(into: Fingerprint): void {
    into.value([this.version, this.durable, this.claimed, [...this.#waiting]])
  }

  tick(): void {
    if (this.#host.node > 0) return
    for (let to = 1; to < this.#nodes; to++)
      if ((this.claimed[to] ?? 0) < this.durable) this.#host.send(to, { type: 'copy', version: this.durable })
  }

  receive(from: number, { type, version }: Register['message']): void {
    if (type === 'copied') this.claimed[from] = Math.max(this.claimed[from] ?? 0, version)
    else if (version > this.version || this.#bug === 'takes any order') {
      this.version = version
      this.#host.persist(version, version)
      const claim = { type: 'copied', version } as const
      if (this.#bug === 'claims early') this.#host.send(from, claim)
      else this.#host.sendAfter(version, from, claim)
    }
  }

  written(version: number): void {
    this.durable = version
    const request = this.#waiting.get(version)
    if (request === undefined) return
    this.#waiting.delete(version)
    this.#host.answer(request, 'executed', version)
  }

  request(request: number, operation: 'read' | 'write'): void {
    if (this.#host.node > 0) this.#host.answer(request, 'not-executed')
    else if (operation === 'read') this.#host.answer(request, 'executed', this.durable)
    else {
      this.#host.persist(++this.version, this.version)
      if (this.#bug === 'answers early') this.#host.answer(request, 'executed', this.version)
      else this.#waiting.set(this.version, request)
    }
  }
}
