import { assert } from '../../../src/platform/base/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import {
  Broker,
  BrokerMachine,
  type EntryLog,
  resolveBrokerOptions,
} from '../../../src/server/broker/core/index.ts'
import { seededRandom } from '../../simulator/index.ts'
import { chunksOf, restoreFrom } from '../replicated-log/chunks.ts'
import type { LogMachine } from '../replicated-log/log-machine.ts'

const OPTIONS = resolveBrokerOptions()

/** The broker core as the state machine of a replicated log. */
export class BrokerLogMachine implements LogMachine {
  /** True if the broker has asked for a tick. */
  isDue = false
  readonly #adapter: EntryLog
  readonly #seed: number
  /** Created lazily, since a node usually starts by restoring a state. */
  #broker: Broker | undefined
  #machine: BrokerMachine | undefined
  #starts = 0

  constructor(adapter: EntryLog, seed: number) {
    this.#adapter = adapter
    this.#seed = seed
  }

  get broker(): Broker {
    this.#broker ??= this.#newBroker()
    return this.#broker
  }

  get state(): readonly Uint8Array[] {
    return chunksOf(this.#theMachine)
  }

  /** Equal for brokers with the same state. */
  get digest(): number {
    return this.#theMachine.digest()
  }

  apply(entry: Entry): void {
    this.#theMachine.apply(entry)
  }

  /** Restarts from this state, without deliveries or connections. */
  restore(state: unknown): void {
    this.#broker = undefined
    this.#machine = undefined
    this.isDue = false
    restoreFrom(this.#theMachine, state as readonly Uint8Array[])
  }

  read(): undefined {
    return undefined
  }

  copy(): BrokerLogMachine {
    const copy = new BrokerLogMachine(this.#adapter, this.#seed)
    copy.restore(this.state)
    return copy
  }

  get #theMachine(): BrokerMachine {
    this.#machine ??= new BrokerMachine(this.broker)
    return this.#machine
  }

  #newBroker(): Broker {
    const world = {
      log: this.#adapter,
      pages: NO_PAGES,
      random: seededRandom(`${this.#seed} ${this.#starts++}`),
      soon: () => {
        this.isDue = true
      },
      // Nothing expires here.
      wakeAt: () => undefined,
    }
    return new Broker(world, OPTIONS, 'model')
  }
}

function notNeeded(): never {
  assert(false, 'a run has fewer messages than memory holds')
}

const NO_PAGES = { write: notNeeded, adopt: notNeeded, read: notNeeded, free: notNeeded }
