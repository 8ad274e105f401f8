import { connect as connectLocks, type Locks, type LocksOptions, type LocksTarget } from '../lock/index.ts'
import {
  type AsyncClosable,
  booleanOption,
  type CloseDeadline,
  checkKnownOptions,
  checkOptions,
  invalidOption,
  stringOption,
  wholeNumberOption,
} from '../platform/base/index.ts'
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
 * Creates id generators that are coordinated through one engine. A name identifies an id space, such as `order`. Each
 * scheme has its own spaces, so schemes can share a name.
 */
export class IdSources implements AsyncClosable {
  readonly #numbers: Numbers
  readonly #world: IdWorld
  /** Generators with their names. Closed ones are removed when `status` is read, and as others are added. */
  readonly #open = new Map<ReadyIds<unknown>, string>()
  /** The size of `#open` at which it is next searched for closed generators. */
  #searchAt = 0

  constructor(numbers: Numbers, world: IdWorld = NODE_WORLD) {
    this.#numbers = numbers
    this.#world = world
  }

  /** Creates the sources of a target. `locks` is called only if the engine allocates through locks. */
  static on(to: LocksTarget, locks: () => Locks, createTables = true, tls?: LocksOptions['tls']): IdSources {
    const open = storeOf(to, createTables, tls)
    return new IdSources(open ? new StoredNumbers(open, NODE_WORLD) : locks())
  }

  /**
   * Creates a snowflake generator (time, worker id, sequence). Its ids are roughly ordered by time and need no round
   * trip. Resolves once this process has a worker id. Fails with `LOCK_LAYOUT_DIFFERS` if the name was used with
   * another layout.
   */
  async snowflakes<Form extends IdForm = 'bigint'>(
    name: string,
    options: SnowflakeOptions<Form> = {},
  ): Promise<SnowflakeIds<IdForms[Form]>> {
    const { reserveMs, layout } = resolveSnowflakeOptions(whereOf(name), options)
    const wanted = { count: 2 ** layout.workerBits, layout: textOf(layout) }
    const take = (signal: AbortSignal) => this.#numbers.workerNumber(name, { ...wanted, signal })
    const ids = await openSnowflakes(
      name,
      options,
      { reserveMs, take },
      this.#world,
      this.#numbers.closeDeadline,
    )
    this.#add(ids, name)
    return ids
  }

  /**
   * Creates a segment generator: short ids from 1, in ranges that each process prefetches. They increase within a
   * process.
   */
  segment<Form extends IdForm = 'bigint'>(
    name: string,
    options: SegmentIdOptions<Form> = {},
  ): ReadyIds<IdForms[Form]> {
    const resolved = resolveSegmentOptions(whereOf(name), options)
    const counter = this.#numbers.counter(`segment/${name}`)
    const ids = new SegmentIds({ ...resolved, ...this.#common(name, options) }, counter)
    this.#add(ids, name)
    return ids
  }

  /**
   * Creates a strictly increasing generator: each id is higher than all that any process received before the call. Each
   * `take` needs a round trip.
   */
  strict<Form extends IdForm = 'bigint'>(name: string, options: IdOptions<Form> = {}): Ids<IdForms[Form]> {
    checkIdOptions(whereOf(name), options)
    return new StrictIds(this.#common(name, options), this.#numbers.counter(`strict/${name}`))
  }

  /** Status of all open snowflake and segment generators. */
  get status(): readonly NamedIdsStatus[] {
    for (const ids of this.#open.keys()) if (ids.isClosed) this.#open.delete(ids)
    return [...this.#open].map(([{ status }, name]) => ({ name, ...status }))
  }

  /** True if the generators allocate through these locks, which `close` then closes too. @internal */
  uses(locks: Locks | undefined): boolean {
    return this.#numbers === locks
  }

  /** Closes all generators and the connection to the engine. */
  async close(): Promise<void> {
    await Promise.all([...this.#open.keys()].map((ids) => ids.close()))
    await this.#numbers.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #add(added: ReadyIds<unknown>, name: string): void {
    this.#open.set(added, name)
    if (this.#open.size < this.#searchAt) return

    const closed = [...this.#open.keys()].filter((ids) => ids.isClosed)
    this.#searchAt = 2 * (this.#open.size - closed.length)
    for (const ids of closed) {
      // It may still be giving back its worker id, for which `close` must wait.
      const forget = (): void => void this.#open.delete(ids)
      ids.close().then(forget, forget)
    }
  }

  #common<Form extends IdForm>(name: string, { form, secrets }: IdOptions<Form>) {
    const format = formatOf(whereOf(name), form)
    const { closeDeadline } = this.#numbers
    return { name, format, sealing: new Sealing(name, format, secrets), world: this.#world, closeDeadline }
  }
}

/** Describes a layout for the engine's record. `timeBits` is left out, because it only sets the end of time. */
function textOf({ workerBits, sequenceBits, unitMs, epochMs }: SnowflakeLayout): string {
  return `workerBits ${workerBits}, sequenceBits ${sequenceBits}, unitMs ${unitMs}, epochMs ${epochMs}`
}

/** Checks the name and returns the prefix of error messages. An empty name would be shared by accident. */
function whereOf(name: unknown): string {
  if (typeof name !== 'string' || name === '')
    throw invalidOption('ids', 'name', name, "a non-empty string, such as 'order'")
  return `ids ${name}`
}

/**
 * Creates id sources on an engine, without I/O. `zookeeper://`, `fenbu://`, `etcd://` and `postgres://` allocate
 * through locks, to which `options` apply. `mysql://`, `sqlite:` and `redis://` use compare-and-set; a server that can
 * lose writes is refused with `ID_SOURCE_UNSAFE`.
 *
 * ```ts
 * const sources = connect('fenbu://localhost')
 * const ids = await sources.snowflakes('order', {
 *   secrets: ['a secret of sixteen bytes or more'],
 * })
 * const id = ids.next()
 * console.log(id, ids.inspect(id), ids.seal(id))
 * await ids.close()
 * await sources.close()
 * ```
 */
export function connect(to: LocksTarget, options: LocksOptions = {}): IdSources {
  checkOptions('ids', options, ['the options of the locks'])
  if (storeOf(to) && options.tls !== undefined && !/^(?:redis|valkey)s:/i.test(String(to)))
    throw invalidOption(
      'ids',
      'tls',
      options.tls,
      'none for this engine; enable TLS in the URL, as in rediss:',
    )
  const createTables = booleanOption('ids', 'createTables', options.createTables, true)
  return IdSources.on(to, () => connectLocks(to, options) as Locks, createTables, options.tls)
}

/** Creates a snowflake generator without an engine. The operator must give each process its own worker id and file. */
export async function fixedSnowflakes<Form extends IdForm = 'bigint'>(
  name: string,
  worker: FixedWorkerOptions,
  options: Omit<SnowflakeOptions<Form>, 'reserveMs' | 'newWorkerWhenBehind'> = {},
): Promise<SnowflakeIds<IdForms[Form]>> {
  const where = whereOf(name)
  const { workerBits } = resolveSnowflakeOptions(where, options).layout
  checkKnownOptions(`${where}: worker`, worker, ['number', 'file'])
  // Both are required: a default would be the same in every process.
  const number = wholeNumberOption(where, 'worker.number', worker.number ?? null, 0, 0, 2 ** workerBits - 1)
  const file = stringOption(where, 'worker.file', worker.file ?? null, '')
  return await openSnowflakes(name, options, fixedWorkers({ number, file }), NODE_WORLD)
}

async function openSnowflakes<Form extends IdForm>(
  name: string,
  options: SnowflakeOptions<Form>,
  workers: Workers,
  world: IdWorld,
  closeDeadline?: CloseDeadline,
): Promise<SnowflakeIds<IdForms[Form]>> {
  const where = whereOf(name)
  const { layout, aheadMsMax, changesWorker } = resolveSnowflakeOptions(where, options)
  // Only whole steps are used, so a reservation must contain at least one.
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
  return await SnowflakeIds.open(
    { name, layout, format, sealing, aheadMsMax, changesWorker, world, closeDeadline },
    workers,
  )
}

/** Runs before the engine records the layout permanently, so that a mistyped epoch does not make the name unusable. */
function checkThatTimeFits(
  where: string,
  { epochMs, timeBits, unitMs }: SnowflakeLayout,
  nowMs: number,
): void {
  const endMs = epochMs + 2 ** timeBits * unitMs
  if (nowMs < epochMs || nowMs >= endMs)
    throw idError(
      'ID_TIME_FULL',
      `${where}: the layout covers ${epochMs} to ${endMs} ms since 1970, but the current time is ${Math.floor(nowMs)}`,
    )
}
