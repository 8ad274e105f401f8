import { type FencingToken, LeaseValidity, type Moment } from '../../../../src/lock/core/index.ts'
import type { Outcome } from '../../../../src/platform/base/index.ts'
import type { Host, ModelNode } from '../../../simulator/index.ts'
import { type LockMessage, type LockTypes, SERVICE, STORAGE, TTL_MS } from './lock-types.ts'

const KEEP_ALIVE_MS = TTL_MS / 3
/** Time between the holder's last check of its lease and its write. */
const WORK_MS = 10
const WRITE_TIMEOUT_MS = 100

interface Acquisition {
  readonly id: string
  readonly request: number
  readonly value: string
  readonly validity: LeaseValidity
  keepAliveSent: Moment
  token: FencingToken | undefined
}

/** An application that acquires the lock, checks its lease, writes one value and releases the lock. */
export class LockClient implements ModelNode<LockTypes> {
  readonly #host: Host<LockTypes>
  #current: Acquisition | undefined

  constructor(host: Host<LockTypes>) {
    this.#host = host
  }

  get isBusy(): boolean {
    return this.#current !== undefined
  }

  /** The token of the lock that this client believes it holds. */
  get token(): FencingToken | undefined {
    return this.#current?.token
  }

  request(request: number, { value }: LockTypes['operation']): void {
    if (this.#current) {
      this.#host.answer(request, 'not-executed')
      return
    }
    const id = `${this.#host.node}/${request}`
    const now = this.#now()
    const validity = new LeaseValidity(TTL_MS, now)
    this.#current = { id, request, value, validity, keepAliveSent: now, token: undefined }
    this.#host.send(SERVICE, { type: 'Acquire', id })
  }

  tick(): void {
    const current = this.#current
    if (!current || this.#host.monotonicMs < current.keepAliveSent.monotonicMs + KEEP_ALIVE_MS) return
    current.keepAliveSent = this.#now()
    this.#host.send(SERVICE, { type: 'KeepAlive', id: current.id })
  }

  receive(_from: number, message: LockMessage): void {
    const current = this.#current
    if (current?.id !== message.id) return
    if (message.type === 'Renewed') current.validity.renewed(current.keepAliveSent)
    if ('token' in message && message.token && !current.token) this.#hold(current, message.token)
    else if (message.type === 'Written') this.#finish(current, 'executed')
    else if (message.type === 'Fenced') this.#finish(current, 'not-executed', 'LOCK_FENCED_OFF')
    // A holder has sent its write already, and waits for the result.
    else if (message.type === 'Expired' && !current.token) this.#finish(current, 'not-executed')
  }

  written(): void {}

  #hold(current: Acquisition, token: FencingToken): void {
    if (current.validity.leftMs(this.#now()) <= 0) return
    current.token = token
    this.#host.after(WORK_MS, () => {
      this.#host.send(STORAGE, { type: 'Write', id: current.id, value: current.value, token })
      this.#host.after(WRITE_TIMEOUT_MS, () => this.#finish(current, 'unknown'))
    })
  }

  #finish(current: Acquisition, outcome: Outcome, code?: string): void {
    if (current !== this.#current) return
    this.#current = undefined
    this.#host.answer(current.request, outcome, code)
    this.#host.send(SERVICE, { type: 'Release', id: current.id })
  }

  #now(): Moment {
    return { monotonicMs: this.#host.monotonicMs, wallMs: this.#host.wallMs }
  }
}
