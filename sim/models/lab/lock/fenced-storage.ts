import { isTokenCurrent } from '../../../../src/lock/core/index.ts'
import type { Host, ModelNode, Run } from '../../../simulator/index.ts'
import type { LockMessage, LockRecord, LockTypes } from './lock-types.ts'

/** The resource that the lock protects. With `checksTokens` it applies the rule of fenbu's fences. */
export class FencedStorage implements ModelNode<LockTypes> {
  readonly #host: Host<LockTypes>
  readonly #run: Run<LockTypes>
  #record: LockRecord

  constructor(host: Host<LockTypes>, record: LockRecord, run: Run<LockTypes>) {
    this.#host = host
    this.#record = record
    this.#run = run
  }

  receive(from: number, message: LockMessage): void {
    if (message.type !== 'Write') return
    const { id, value, token } = message
    const seen = this.#record.writes.at(-1)?.token
    if (this.#run.settings.checksTokens && !isTokenCurrent(seen, token)) {
      this.#host.send(from, { type: 'Fenced', id })
      return
    }
    this.#record = { ...this.#record, writes: [...this.#record.writes, { value, token }] }
    const write = this.#record.writes.length
    this.#host.persist(write, this.#record)
    this.#host.sendAfter(write, from, { type: 'Written', id })
  }

  written(write: number): void {
    const [before, after] = [this.#record.writes[write - 2], this.#record.writes[write - 1]!]
    if (before && before.token.value > after.token.value)
      this.#run.violated('no stale write', `${after.value} after ${before.value}`)
  }

  tick(): void {}

  request(request: number): void {
    this.#host.answer(request, 'not-executed')
  }
}
