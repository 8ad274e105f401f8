import { type AsyncClosable, checkOptionGroup, type FenbuError } from '../../platform/base/index.ts'
import { isSameObject } from '../../platform/frameworks/index.ts'
import type { MetricFamily, MetricSource } from '../../platform/telemetry/index.ts'
import type { Inbox, InboxOptions, Outbox, OutboxOptions } from '../../transaction/index.ts'
import type { WorkflowsOptions } from '../../workflow/index.ts'
import type { ManagedWorkflows } from '../../workflow/internal.ts'
import { appError } from '../errors.ts'

/** The options of `connect` that the handles inherit. */
interface Defaults {
  readonly name?: string | undefined
  readonly createTables?: boolean | undefined
}

interface Handle extends AsyncClosable {
  readonly metrics?: MetricSource
  readonly problems?: readonly string[]
}

interface Entry {
  readonly type: 'workflows' | 'outbox' | 'inbox'
  readonly client: object
  readonly schema: string | undefined
  readonly handle: Handle
  readonly worker?: ManagedWorkflows
}

/** These metrics describe a table, so every handle of that table reports the same values. */
const TABLE_METRICS = /^fenbu_(?:outbox_|workflow_(?:problem|parked)_runs$)/

/**
 * The workflows, outboxes and inboxes that an application has opened on its own databases. It loads their modules on demand.
 * A shutdown calls `endWatches`, `drainWorkers`, `closeRelays` and `close`, in this order. Each of them is idempotent.
 */
export class DatabaseWork {
  readonly #defaults: Defaults
  readonly #entries = new Set<Entry>()
  #areWatchesEnded = false
  #areWorkersStopped = false
  #areRelaysClosed = false

  constructor(defaults: Defaults) {
    this.#defaults = defaults
  }

  /** The workflows execute nothing until `resume` is called. */
  async workflows<Client extends object>(
    where: string,
    client: Client,
    options: WorkflowsOptions = {},
  ): Promise<ManagedWorkflows<Client>> {
    if (this.#areRelaysClosed) throw closed(where)
    checkOptionGroup(where, 'options', options)
    const { openManaged } = await import('../../workflow/internal.ts')
    const worker = await openManaged(where, client, this.#withDefaults(options))
    await this.#add(where, {
      type: 'workflows',
      client,
      schema: options.schema,
      handle: worker.workflows,
      worker,
    })

    if (this.#areWatchesEnded) worker.endWatches()
    if (this.#areWorkersStopped) await worker.drain(0)
    return worker
  }

  async outbox<Client extends object>(
    where: string,
    client: Client,
    options: OutboxOptions,
  ): Promise<Outbox<Client>> {
    if (this.#areRelaysClosed) throw closed(where)
    checkOptionGroup(where, 'options', options)
    const { openNamedOutbox } = await import('../../outbox/internal.ts')
    const service = options.service ?? this.#defaults.name
    const handle = await openNamedOutbox(where, client, { ...this.#withDefaults(options), service })
    await this.#add(where, { type: 'outbox', client, schema: options.schema, handle })
    return handle
  }

  async inbox<Client extends object>(
    where: string,
    client: Client,
    options: InboxOptions = {},
  ): Promise<Inbox<Client>> {
    if (this.#areRelaysClosed) throw closed(where)
    checkOptionGroup(where, 'options', options)
    const { openNamedInbox } = await import('../../inbox/internal.ts')
    const handle = await openNamedInbox(where, client, this.#withDefaults(options))
    await this.#add(where, { type: 'inbox', client, schema: options.schema, handle })
    return handle
  }

  get hasOutbox(): boolean {
    return [...this.#entries].some(({ type }) => type === 'outbox')
  }

  get notes(): readonly string[] {
    const notes = [...this.#entries].flatMap(({ type, handle: { problems = [] } }) =>
      problems.map((problem) => `${type}: ${problem}`),
    )
    return [...new Set(notes)]
  }

  readonly metrics: MetricSource = () => {
    const entries = [...this.#entries]
    return entries.flatMap((entry): readonly MetricFamily[] => {
      const families = [...(entry.handle.metrics?.() ?? [])]
      const isFirst = entries.find((other) => haveSameTables(entry, other)) === entry
      return isFirst ? families : families.filter(({ name }) => !TABLE_METRICS.test(name))
    })
  }

  /** True if `metrics` includes this source. */
  measures(source: MetricSource): boolean {
    return [...this.#entries].some(({ handle }) => handle.metrics === source)
  }

  /** A watch may last for days, so the streams and requests that forward one would use up the drain time. */
  endWatches(): void {
    this.#areWatchesEnded = true
    for (const { worker } of this.#entries) worker?.endWatches()
  }

  /** Stops claiming runs and starting ticks, and waits for the running operations. They get `timeoutMs`, unless they have their own limit. */
  async drainWorkers(timeoutMs: number | undefined): Promise<void> {
    this.#areWorkersStopped = true
    await allEnded([...this.#entries].map(({ worker }) => worker?.drain(timeoutMs)))
  }

  /** Flushes and closes the outboxes, and closes the inboxes. A request that is still running can use both. */
  async closeRelays(): Promise<void> {
    this.#areRelaysClosed = true
    await allEnded([...this.#entries].map(({ worker, handle }) => (worker ? undefined : handle.close())))
  }

  /** Also rejects the calls that wait for the result of a run. */
  async close(): Promise<void> {
    this.#areRelaysClosed = true
    await allEnded([...this.#entries].map(({ handle }) => handle.close()))
  }

  #withDefaults<Options extends { readonly createTables?: boolean }>(options: Options): Options {
    return { ...options, createTables: options.createTables ?? this.#defaults.createTables ?? true }
  }

  async #add(where: string, entry: Entry): Promise<void> {
    const { handle } = entry
    // The shutdown does not wait for an opening, whose database may be silent.
    if (this.#areRelaysClosed) {
      await handle.close()
      throw closed(where)
    }

    // A handle that the application closes by itself, such as that of one tenant, is no longer measured or kept.
    const close: (...given: unknown[]) => Promise<void> = handle.close.bind(handle)
    handle.close = async (...given) => {
      await close(...given)
      this.#entries.delete(entry)
    }
    handle[Symbol.asyncDispose] = () => handle.close()
    this.#entries.add(entry)
  }
}

function haveSameTables(one: Entry, other: Entry): boolean {
  return one.type === other.type && one.schema === other.schema && isSameObject(one.client, other.client)
}

/** Like `Promise.all`, but a failure does not end the wait for the others. */
async function allEnded(steps: readonly (Promise<void> | undefined)[]): Promise<void> {
  await Promise.allSettled(steps)
  await Promise.all(steps)
}

function closed(where: string): FenbuError {
  return appError('APP_CLOSED', `${where} was called on an application that is closing`)
}
