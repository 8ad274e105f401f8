import {
  type AsyncClosable,
  checkKnownOptions,
  invalidOption,
  stringOption,
  wholeNumberOption,
} from '../base/index.ts'
import { connect as connectLocks, type Locks, type LocksOptions, type LocksTarget } from '../lock/index.ts'
import { type IdForm, type IdForms, idError, type SnowflakeLayout } from './core/index.ts'
import { type FixedWorkerOptions, fixedWorkers } from './fixed-worker.ts'
import type { Ids, NamedIdsStatus, ReadyIds } from './ids.ts'
import {
  checkIdOptions,
  formatOf,
  type IdOptions,
  resolveSegmentOptions,
  resolveSnowflakeOptions,
  type SegmentIdOptions,
  type SnowflakeOptions,
} from './options.ts'
import { Sealing } from './sealing.ts'
import { SegmentIds } from './segment-ids.ts'
import { SnowflakeIds } from './snowflake-ids.ts'
import { storeOf } from './stores/store-of.ts'
import { StoredNumbers } from './stores/stored-numbers.ts'
import { StrictIds } from './strict-ids.ts'
import { type IdWorld, NODE_WORLD } from './waiting.ts'
import type { Numbers, Workers } from './worker.ts'

/**
 * Ids that all processes make which name the same engine. Names are those of what gets the ids, such as `order`; two
 * kinds of ids may have the same one.
 */
export class IdSources implements AsyncClosable {
  readonly #numbers: Numbers
  readonly #world: IdWorld
  /** By what they were made for; also those that were closed since somebody asked. */
  readonly #open = new Map<ReadyIds<unknown>, string>()

  constructor(numbers: Numbers, world: IdWorld = NODE_WORLD) {
    this.#numbers = numbers
    this.#world = world
  }

  /** `locks` are asked for if the engine gives out numbers by them. */
  static on(to: LocksTarget, locks: () => Locks): IdSources {
    const open = storeOf(to)
    return new IdSources(open ? new StoredNumbers(open, NODE_WORLD) : locks())
  }

  /**
   * Snowflakes: time, worker, number. They grow with time, roughly, and are made without asking anybody for as long as
   * the reservation lasts. Resolves once this process has a worker number. Fails with `LOCK_LAYOUT_DIFFERS` if the
   * name has had another layout.
   */
  async snowflakes<Form extends IdForm = 'bigint'>(
    name: string,
    options: SnowflakeOptions<Form> = {},
  ): Promise<SnowflakeIds<IdForms[Form]>> {
    const { reserveMs, layout } = resolveSnowflakeOptions(whereOf(name), options)
    const wanted = { count: 2 ** layout.workerBits, layout: textOf(layout) }
    const take = (signal: AbortSignal) => this.#numbers.workerNumber(name, { ...wanted, signal })
    const ids = await openSnowflakes(name, options, { reserveMs, take }, this.#world)
    this.#open.set(ids, name)
    return ids
  }

  /** Numbers from 1 on, in ranges that each process fetches ahead: short, and in order within a process. */
  segment<Form extends IdForm = 'bigint'>(
    name: string,
    options: SegmentIdOptions<Form> = {},
  ): ReadyIds<IdForms[Form]> {
    const resolved = resolveSegmentOptions(whereOf(name), options)
    const counter = this.#numbers.counter(`segment/${name}`)
    const ids = new SegmentIds({ ...resolved, ...this.#common(name, options) }, counter)
    this.#open.set(ids, name)
    return ids
  }

  /** Numbers from 1 on, each higher than all that anybody had before it was asked for. Each `take` asks the engine. */
  strict<Form extends IdForm = 'bigint'>(name: string, options: IdOptions<Form> = {}): Ids<IdForms[Form]> {
    checkIdOptions(whereOf(name), options)
    return new StrictIds(this.#common(name, options), this.#numbers.counter(`strict/${name}`))
  }

  /** Of all that are made ahead of any question and were not closed. */
  get status(): readonly NamedIdsStatus[] {
    for (const ids of this.#open.keys()) if (ids.isClosed) this.#open.delete(ids)
    return [...this.#open].map(([{ status }, name]) => ({ name, ...status }))
  }

  /** Closes the ids, and what gave out their numbers. */
  async close(): Promise<void> {
    await Promise.all([...this.#open.keys()].map((ids) => ids.close()))
    await this.#numbers.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #common<Form extends IdForm>(name: string, { form, secrets }: IdOptions<Form>) {
    const format = formatOf(whereOf(name), form)
    return { name, format, sealing: new Sealing(name, format, secrets), world: this.#world }
  }
}

/** Without `timeBits`, which say only when the ids end. */
function textOf({ workerBits, sequenceBits, unitMs, epochMs }: SnowflakeLayout): string {
  return `workerBits ${workerBits}, sequenceBits ${sequenceBits}, unitMs ${unitMs}, epochMs ${epochMs}`
}

/** What messages begin with. The name of nothing would be one that all who forget theirs share. */
function whereOf(name: unknown): string {
  if (typeof name !== 'string' || name === '')
    throw invalidOption('ids', 'name', name, "a text that says what gets the ids, such as 'order'")
  return `ids ${name}`
}

/**
 * Sources of ids whose worker numbers and counters an engine keeps: `zookeeper://`, `fenbu://`, `etcd://` or
 * `postgres://` by their locks, for which `options` are; or `mysql://`, `sqlite:`, or a `redis://` that cannot forget
 * (else `ID_SOURCE_UNSAFE`). Makes the object without I/O.
 *
 * ```ts
 * const sources = connect('fenbu://localhost')
 * const ids = await sources.snowflakes('order', { secrets: ['a secret of sixteen bytes or more'] })
 * const id = ids.next()
 * console.log(id, ids.inspect(id), ids.seal(id))
 * await ids.close()
 * await sources.close()
 * ```
 */
export function connect(to: LocksTarget, options: LocksOptions = {}): IdSources {
  if (storeOf(to) && options.tls !== undefined)
    throw invalidOption('ids', 'tls', options.tls, 'none where the URL says it itself, as rediss:')
  return IdSources.on(to, () => connectLocks(to, options) as Locks)
}

/** Snowflakes without any engine: people see to it that each process has a number, and a file, of its own. */
export async function fixedSnowflakes<Form extends IdForm = 'bigint'>(
  name: string,
  worker: FixedWorkerOptions,
  options: Omit<SnowflakeOptions<Form>, 'reserveMs' | 'newWorkerWhenBehind'> = {},
): Promise<SnowflakeIds<IdForms[Form]>> {
  const where = whereOf(name)
  const { workerBits } = resolveSnowflakeOptions(where, options).layout
  checkKnownOptions(`${where}: worker`, worker, ['number', 'file'])
  // Both have to be given: what several processes forget would be the same.
  const number = wholeNumberOption(where, 'worker.number', worker.number ?? null, 0, 0, 2 ** workerBits - 1)
  const file = stringOption(where, 'worker.file', worker.file ?? null, '')
  return await openSnowflakes(name, options, fixedWorkers({ number, file }), NODE_WORLD)
}

async function openSnowflakes<Form extends IdForm>(
  name: string,
  options: SnowflakeOptions<Form>,
  workers: Workers,
  world: IdWorld,
): Promise<SnowflakeIds<IdForms[Form]>> {
  const where = whereOf(name)
  const { layout, aheadMsMax, changesWorker } = resolveSnowflakeOptions(where, options)
  // Only whole steps of time are used.
  wholeNumberOption(
    where,
    'layout.unitMs (half of the reserved time at most)',
    layout.unitMs,
    1,
    1,
    workers.reserveMs >> 1,
  )
  checkThatTimeFits(where, layout, world.clock.wallMs())
  const format = formatOf(where, options.form)
  const sealing = new Sealing(name, format, options.secrets)
  return await SnowflakeIds.open({ name, layout, format, sealing, aheadMsMax, changesWorker, world }, workers)
}

/** Before the engine keeps the layout for good: a mistyped epoch must not spoil the name. */
function checkThatTimeFits(
  where: string,
  { epochMs, timeBits, unitMs }: SnowflakeLayout,
  nowMs: number,
): void {
  const endMs = epochMs + 2 ** timeBits * unitMs
  if (nowMs < epochMs || nowMs >= endMs)
    throw idError(
      'ID_TIME_FULL',
      `${where}: the layout has the times from ${epochMs} to ${endMs} ms since 1970, and the clock says ${Math.floor(nowMs)}`,
    )
}
