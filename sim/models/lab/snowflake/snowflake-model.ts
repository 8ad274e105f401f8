import {
  joinStep,
  SNOWFLAKE_DEFAULTS,
  SNOWFLAKE_LAYOUT,
  Snowflake,
  type SnowflakeLayout,
  splitSnowflake,
  type Uint64,
} from '../../../../src/id/core/index.ts'
import { isFenbuError } from '../../../../src/platform/base/index.ts'
import type { Host, Model, ModelNode, ModelTypes, Run } from '../../../simulator/index.ts'
import { RecordDisk, smallModel } from '../small-model.ts'

export const GENERATOR = 0
const DATABASE = 1

export interface SnowflakeTypes extends ModelTypes {
  /** An id is written as its fields: `time·worker·sequence`. */
  message: { readonly type: 'Insert' | 'Inserted'; readonly request: number; readonly id: string }
  unit: SnowflakeRecord
  disk: RecordDisk<SnowflakeRecord>
  operation: null
  /** `clock` takes the time of an id from the wall clock as it is; `fenbu` is the generator of `fenbu/id`. */
  settings: { readonly generator: 'clock' | 'fenbu' }
}

/** The generator's last worker id, or the database's primary keys. */
interface SnowflakeRecord {
  readonly worker: number
  readonly keys: readonly string[]
}

/** The simulated wall clocks start 5 s after this epoch, which keeps the ids short. */
const LAYOUT: SnowflakeLayout = { ...SNOWFLAKE_LAYOUT, epochMs: 1_600_000_000_000 - 5_000 }

/** An application that inserts a row with a new snowflake id for each request. */
export const snowflakeModel: Model<SnowflakeTypes> = smallModel<SnowflakeTypes>({
  name: 'snowflake',
  about: 'snowflake ids as primary keys, under a wall clock that jumps',
  probe: null,
  emptyDisk: () => new RecordDisk<SnowflakeRecord>({ worker: 0, keys: [] }),
  start: (host, { record }, run) =>
    host.node === GENERATOR ? new GeneratorNode(host, record, run) : new DatabaseNode(host, record, run),
})

type Generator = Pick<Snowflake, 'advance' | 'high' | 'low'>

/** The application. It takes a new worker id at each start, as a process does that leases one. */
export class GeneratorNode implements ModelNode<SnowflakeTypes> {
  readonly #host: Host<SnowflakeTypes>
  readonly #generator: Generator
  #isWorkerDurable = false
  /** The ids of this process, oldest first. */
  ids: readonly string[] = []

  constructor(host: Host<SnowflakeTypes>, record: SnowflakeRecord, { settings }: Run<SnowflakeTypes>) {
    const worker = record.worker + 1
    const time = { worker, fromMs: host.wallMs, untilMs: host.wallMs + SNOWFLAKE_DEFAULTS.reserveMs }
    this.#host = host
    this.#generator =
      settings.generator === 'fenbu'
        ? new Snowflake(LAYOUT, time, SNOWFLAKE_DEFAULTS.aheadMsMax)
        : new ClockSnowflake(worker)
    host.persist(1, { ...record, worker })
  }

  /** The wall clock, in ms since the layout's epoch. */
  get clockMs(): number {
    return Math.floor(this.#host.wallMs - LAYOUT.epochMs)
  }

  request(request: number): void {
    if (!this.#isWorkerDurable) {
      this.#host.answer(request, 'not-executed')
      return
    }
    try {
      this.#generator.advance(this.#host.wallMs)
    } catch (error) {
      if (!isFenbuError(error)) throw error
      this.#host.answer(request, 'not-executed', error.code)
      return
    }
    const { timeMs, worker, sequence } = splitSnowflake(this.#generator, LAYOUT)
    const id = [timeMs - LAYOUT.epochMs, worker, sequence].join('·')
    this.ids = [...this.ids, id]
    this.#host.send(DATABASE, { type: 'Insert', request, id })
  }

  receive(_from: number, { request }: SnowflakeTypes['message']): void {
    this.#host.answer(request, 'executed')
  }

  written(): void {
    this.#isWorkerDurable = true
  }

  tick(): void {}
}

/** The counter-example: a generator that trusts the wall clock, and restarts its sequence whenever the clock changes. */
class ClockSnowflake implements Generator, Uint64 {
  high = 0
  low = 0
  readonly #worker: number
  #step = -1

  constructor(worker: number) {
    this.#worker = worker
  }

  advance(nowMs: number): void {
    const step = Math.floor(nowMs - LAYOUT.epochMs)
    if (step === this.#step) this.low++
    else joinStep(step, this.#worker, LAYOUT, this)
    this.#step = step
  }
}

/** A table with a primary key. */
class DatabaseNode implements ModelNode<SnowflakeTypes> {
  readonly #host: Host<SnowflakeTypes>
  readonly #run: Run<SnowflakeTypes>
  #record: SnowflakeRecord

  constructor(host: Host<SnowflakeTypes>, record: SnowflakeRecord, run: Run<SnowflakeTypes>) {
    this.#host = host
    this.#record = record
    this.#run = run
  }

  receive(from: number, { request, id }: SnowflakeTypes['message']): void {
    const { keys } = this.#record
    if (keys.includes(id)) {
      this.#run.violated('ids are unique', id)
      return
    }
    this.#record = { ...this.#record, keys: [...keys, id] }
    this.#host.persist(keys.length + 1, this.#record)
    this.#host.sendAfter(keys.length + 1, from, { type: 'Inserted', request, id })
  }

  request(request: number): void {
    this.#host.answer(request, 'not-executed')
  }

  written(): void {}

  tick(): void {}
}
