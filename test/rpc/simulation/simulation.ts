import { getEventListeners } from 'node:events'
import {
  chance,
  pick,
  seededRandom,
  type VirtualLink,
  VirtualNetwork,
  VirtualTime,
} from '../../../sim/simulator/index.ts'
import { isFenbuError, type Timer, type Timers } from '../../../src/platform/base/index.ts'
import {
  processReceiveBudget,
  processSendBudget,
} from '../../../src/platform/host/connection/memory-budget.ts'
import { createRpcClientIn } from '../../../src/rpc/client/index.ts'
import type { CallTrace, Client, RpcClient } from '../../../src/rpc/index.ts'
import type { RpcWorld } from '../../../src/rpc/world.ts'
import { MemoryRegistry } from '../memory-registry.ts'
import { type CallEnd, CallRecord } from './call-record.ts'
import { checkMessage, handlersOf, message, pauseIn, type SimulatedService } from './handlers.ts'
import { drawRun, type Fault, type RunPlan } from './plan.ts'
import { MAX_FRAME_BYTES, SimulatedServer } from './simulated-server.ts'
import { settle, virtualWorld } from './virtual-world.ts'
import { WireLedger } from './wire-ledger.ts'

const WINDOW_BYTES = 4 * MAX_FRAME_BYTES
const EVENTS_MAX = 100_000
/** Upper bound on a run: the longest deadline, stream and delay. */
const QUIET_MS_MAX = 10_000
/** Time until every dead connection is detected and every reconnect backoff has elapsed. */
const HEALING_MS = 3_000
/** A peer that reads nothing is disconnected after 30 s. */
const CLOSE_MS_MAX = 40_000

/** One seed: a client, its servers, a faulty network, and a record of every call. */
export class Simulation {
  readonly plan: RunPlan
  readonly records: readonly CallRecord[]
  readonly problems: unknown[] = []
  /** The event log with virtual times, shown on failure. */
  readonly #story: (readonly [atMs: number, what: () => string])[] = []
  /** Things that happened at least once. */
  readonly seen = new Set<string>()
  readonly time = new VirtualTime()
  readonly #seed: number
  readonly #random
  readonly #network: VirtualNetwork
  readonly #clientTimers = new CountedTimers(this.time)
  readonly #serverTimers = new CountedTimers(this.time)
  readonly #registry = new MemoryRegistry()
  readonly #servers: SimulatedServer[] = []
  readonly #current: SimulatedServer[] = []
  readonly #ledgers = new Map<VirtualLink, WireLedger>()
  readonly #traces: CallTrace[] = []
  readonly #client: RpcClient
  readonly #service: Client<SimulatedService>
  readonly #pause = pauseIn(this.time)
  /** Bytes that earlier runs still hold because they failed. */
  readonly #heldBefore = [processReceiveBudget.heldBytes, processSendBudget.heldBytes]
  #ended = 0
  #healed = false
  #closing: Promise<void> | undefined
  /** Servers that drained or crashed and were not started again. */
  readonly #away = new Set<number>()

  constructor(seed: number) {
    this.#seed = seed
    this.#random = seededRandom(seed)
    this.plan = drawRun(this.#random.split('plan'))
    this.records = this.plan.calls.map((call) => new CallRecord(call))
    const nature = this.#random.split('nature')
    this.#network = new VirtualNetwork(this.time, this.#random.split('network'), {
      nature: () => ({
        delayMsMax: pick(nature, [0.5, 3, 10]),
        capacityBytes: pick(nature, [512, 16 * 1024, 1024 * 1024]),
        splitting: pick(nature, [0, 0.3, 0.6]),
      }),
      watch: (link) => {
        const ledger = new WireLedger(
          WINDOW_BYTES,
          (what) => this.seen.add(what),
          (id) => {
            const record = this.records[id]
            if (record !== undefined) record.setOut = true
          },
        )
        this.#ledgers.set(link, ledger)
        return ledger
      },
    })
    for (let i = 0; i < this.plan.servers; i++) this.#startServer(i)
    for (let i = 0; i < this.plan.servers; i++) this.#registry.list('sim', address(i))
    this.#client = createRpcClientIn(this.#world(this.#clientTimers, 'client'), {
      registry: this.#registry,
      connectTimeoutMs: 100,
      keepaliveMs: 200,
      keepaliveTimeoutMs: 100,
      maxFrameBytes: MAX_FRAME_BYTES,
      maxQueued: 16,
      onCallTrace: (trace) => {
        this.#traces.push(trace)
        this.#log(
          () =>
            `  ${trace.method} ${trace.attempts.map((a) => `${a.attempt}: ${a.address} ${a.result} started ${a.startedMs.toFixed(1)} sent ${a.sentAfterMs?.toFixed(1)} took ${a.durationMs.toFixed(1)}`).join('; ')}`,
        )
      },
    })
    this.#service = this.#client.service<SimulatedService>('sim', {
      retries: this.plan.retries,
      idempotent: ['unaryTwice', 'downloadTwice', 'uploadTwice', 'chatTwice', 'ping'],
    })
  }

  get story(): string {
    return this.#story.map(([atMs, what]) => `${atMs.toFixed(1).padStart(8)} ${what()}`).join('\n')
  }

  /** Runs it to its end; what went wrong is in `problems`. */
  async run(): Promise<void> {
    for (const record of this.records) this.time.after(record.plan.atMs, () => this.#call(record))
    for (const fault of this.plan.faults) this.#before(fault.atMs, () => this.#inject(fault))
    const { closeAtMs } = this.plan
    if (closeAtMs !== undefined) this.#before(closeAtMs, () => this.#close())
    await this.#until('all calls are settled', QUIET_MS_MAX, () => this.#ended === this.records.length)
    this.#heal()
    await this.#until('all handlers have ended', QUIET_MS_MAX, () => this.#inFlight === 0)
    if (this.#closing === undefined) await this.#checkHealed()
    else await this.#within('the client closes', CLOSE_MS_MAX, this.#closing)
    await this.#checkNothingLeft()
    for (const record of this.records) this.problems.push(...record.problems())
    this.#checkTraces()
    this.#note()
  }

  /** Does it after so long, unless the network is healed by then. */
  #before(delayMs: number, action: () => void): void {
    this.time.after(delayMs, () => {
      if (!this.#healed) action()
    })
  }

  #close(): void {
    this.#log(() => 'the client closes')
    this.#closing = this.#client.close({ timeoutMs: 20 })
  }

  get #inFlight(): number {
    return this.#servers.reduce((sum, { provider }) => sum + provider.inFlight, 0)
  }

  #world(timers: Timers, name: string): RpcWorld {
    return virtualWorld(this.time, this.#network, `${this.#seed}/${name}`, timers)
  }

  #startServer(index: number): void {
    const handlers = handlersOf(
      index,
      this.records,
      this.#pause,
      (problem) => this.problems.push(problem),
      (what) => this.#log(() => what),
    )
    const name = `server ${index}, the ${this.#servers.length + 1}th`
    const server = new SimulatedServer(this.#world(this.#serverTimers, name), this.plan, name, handlers)
    this.#servers.push(server)
    this.#current[index] = server
    this.#away.delete(index)
    this.#network.listen(address(index).host, address(index).port, server.accept)
  }

  #call(record: CallRecord): void {
    const { plan, abort } = record
    record.startedMs = this.time.nowMs
    record.refused = this.#closing !== undefined
    this.#log(
      () => `call ${plan.id}: ${plan.kind}${plan.idempotent ? ', idempotent' : ''}, ${plan.timeoutMs} ms`,
    )
    if (plan.abortAfterMs !== undefined)
      this.time.after(plan.abortAfterMs, () => {
        if (record.end === undefined)
          this.seen.add(record.runs.length > 0 ? 'aborted while it ran' : 'aborted before it ran')
        abort.abort(record.abortReason)
      })
    const ended = (end: CallEnd): void => {
      record.end = end
      record.endedMs = this.time.nowMs
      this.#ended++
      this.#log(
        () => `call ${plan.id} ${end.type === 'failed' ? `failed: ${String(end.error)}` : `is ${end.type}`}`,
      )
    }
    this.#drive(record).then(ended, (error: unknown) => ended({ type: 'failed', error }))
  }

  async #drive(record: CallRecord): Promise<CallEnd> {
    const { plan, abort } = record
    const { timeoutMs, streamTimeoutMs, id } = plan
    const service = this.#service.with({ timeoutMs, streamTimeoutMs, signal: abort.signal })
    const padding = new Uint8Array(plan.argsBytes).fill(id)
    const twice = plan.idempotent
    if (plan.kind === 'unary' || plan.kind === 'upload') {
      const call =
        plan.kind === 'unary'
          ? twice
            ? service.unaryTwice(id, padding)
            : service.unary(id, padding)
          : twice
            ? service.uploadTwice(id, padding, this.#source(record))
            : service.upload(id, padding, this.#source(record))
      const answer = checkMessage(await call, id, 0, plan.resultBytes)
      if (record.runs[answer.run]?.end !== 'answered')
        throw new Error(`call ${id} was answered by its run ${answer.run}, which did not answer`)
      return { type: 'answered' }
    }
    const call =
      plan.kind === 'download'
        ? twice
          ? service.downloadTwice(id, padding)
          : service.download(id, padding)
        : twice
          ? service.chatTwice(id, padding, this.#source(record))
          : service.chat(id, padding, this.#source(record))
    if (plan.unread) await (call as unknown as Promise<unknown>)
    for await (const found of call) {
      const { run } = checkMessage(found, id, record.received, plan.messageBytes)
      record.readFrom ??= run
      if (run !== record.readFrom)
        throw new Error(`call ${id}: messages of runs ${record.readFrom} and ${run}`)
      record.received++
      await this.#pause(plan.readerPauseMs)
      if (record.received === plan.readerStopsAfter) return { type: 'left early' }
    }
    return { type: 'read to the end' }
  }

  async *#source(record: CallRecord): AsyncGenerator<unknown> {
    const { plan } = record
    record.opened++
    try {
      for (let index = 0; index < plan.messages; index++) {
        if (index === plan.sourceFailsAfter) throw record.sourceFailure
        await this.#pause(plan.sourcePauseMs)
        record.sourced++
        yield message(plan.id, 0, index, plan.messageBytes)
      }
      record.sourceEnded = true
    } finally {
      record.closed++
    }
  }

  #inject(fault: Fault): void {
    const { type, lastsMs } = fault
    const random = this.#random.split(`fault at ${fault.atMs}`)
    const open = this.#network.links.filter((link) => !link.closed)
    const link = open.length === 0 ? undefined : pick(random, open)
    this.#log(
      () => `${type}${'server' in fault ? ` of server ${fault.server}` : ''} for ${Math.round(lastsMs)} ms`,
    )
    switch (fault.type) {
      case 'reset':
        link?.reset()
        return
      case 'stall': {
        const way = link && pick(random, [link.toServer, link.toClient])
        way?.stall()
        this.#before(lastsMs, () => way?.resume())
        return
      }
      case 'cut short':
        if (link !== undefined) pick(random, [link.toServer, link.toClient]).cutShort()
        return
      case 'swallow':
        link?.swallow()
        return
      case 'silence':
        this.#network.silence(address(fault.server).host, address(fault.server).port, true)
        this.#before(lastsMs, () =>
          this.#network.silence(address(fault.server).host, address(fault.server).port, false),
        )
        return
      case 'drain':
        this.#away.add(fault.server)
        this.#current[fault.server]!.provider.drain(1_000)
        this.#before(lastsMs, () => this.#startServer(fault.server))
        return
      case 'crash':
        this.#away.add(fault.server)
        this.#network.unlisten(address(fault.server).host, address(fault.server).port)
        for (const each of open) if (each.client.remotePort === address(fault.server).port) each.reset()
        this.#before(lastsMs, () => this.#startServer(fault.server))
    }
  }

  /** Ends all network faults; connections that dropped traffic may stay as they are. */
  #heal(): void {
    this.#log(() => 'healed')
    this.#healed = true
    for (let i = 0; i < this.plan.servers; i++) {
      this.#network.silence(address(i).host, address(i).port, false)
      if (this.#away.has(i)) this.#startServer(i)
    }
    for (const link of this.#network.links) if (chance(this.#random, 0.5)) link.resume()
  }

  async #checkHealed(): Promise<void> {
    await this.#idle(HEALING_MS)
    // A new call waits behind the data of earlier ones, which takes seconds on the slowest links.
    await this.#until('what was written has left', QUIET_MS_MAX, () =>
      this.#network.links.every(
        ({ closed, client, server }) => closed || client.writableLength + server.writableLength === 0,
      ),
    )
    for (let i = 0; i < 2; i++) {
      const answer = await this.#within('a new call', 3_000, this.#ping(i))
      if (answer !== i) this.problems.push(`a new call was answered ${answer}`)
    }
    await this.#idle(100)
    for (const status of this.#client.status) {
      const { address: at, inFlight, waiting, unfinishedBytes, unreadBytes, queuedBytes } = status
      if (inFlight + waiting + unfinishedBytes + unreadBytes + queuedBytes !== 0)
        this.problems.push(`the client holds at ${at}: ${JSON.stringify(status)}`)
    }
    for (const { provider } of this.#servers) {
      const { unfinishedBytes, unreadBytes, queuedBytes } = provider.load
      if (unfinishedBytes + unreadBytes + queuedBytes !== 0)
        this.problems.push(`${provider.instanceId} holds ${JSON.stringify(provider.load)}`)
    }
    for (const { instances, method } of this.#client.governance)
      for (const { inFlight, instanceId } of instances)
        if (inFlight !== 0)
          this.problems.push(`${inFlight} attempts of ${method} are in flight at ${instanceId}`)
    await this.#within('the client closes', CLOSE_MS_MAX, this.#client.close({ timeoutMs: 60_000 }))
  }

  /**
   * The maximum connection age may be shorter than a call needs to arrive. After four such connections the call is
   * refused.
   */
  async #ping(value: number): Promise<number> {
    const service = this.#service.with({ timeoutMs: 2_000 })
    try {
      return await service.ping(value)
    } catch (error) {
      if (this.plan.maxConnectionAgeMs === 0 || !isFenbuError(error, 'RPC_DRAINING')) throw error
      return service.ping(value)
    }
  }

  async #checkNothingLeft(): Promise<void> {
    for (const { provider } of this.#servers) provider.drain(0)
    await this.#until('all connections are closed', CLOSE_MS_MAX, () =>
      this.#servers.every(({ open }) => open === 0),
    )
    await this.#idle(2_000)
    const counts = {
      'timers of the client': this.#clientTimers.active,
      'timers of the servers': this.#serverTimers.active,
      'bytes of unfinished frames': processReceiveBudget.heldBytes - this.#heldBefore[0]!,
      'unsent bytes': processSendBudget.heldBytes - this.#heldBefore[1]!,
      'open sockets': this.#network.links.filter((link) => !link.closed).length,
      'listeners of signals': this.records.reduce(
        (sum, { abort }) => sum + getEventListeners(abort.signal, 'abort').length,
        0,
      ),
    }
    for (const [what, count] of Object.entries(counts))
      if (count !== 0) this.problems.push(`${count} ${what} are left`)
    for (const { connections } of this.#servers)
      for (const { closeReason } of connections)
        if (!HONEST_ENDS.includes(closeReason?.code ?? '')) this.problems.push(closeReason)
  }

  #checkTraces(): void {
    const traces = this.#traces.filter(({ method }) => method !== 'ping')
    // Those made after it was closed are refused before they begin.
    const calls = this.records.filter(({ refused }) => !refused).length
    if (traces.length !== calls)
      this.problems.push(`${traces.length} call traces were reported; ${calls} calls were made`)
    for (const { attempts } of traces) if (attempts.length > 1) this.seen.add('retried after a failure')
  }

  /** What happened in this run, for the shares over all seeds. */
  #note(): void {
    for (const [link, { toServer, toClient }] of this.#ledgers)
      if (link.closed && toServer.partialBytes + toClient.partialBytes > 0)
        this.seen.add('broken inside a frame')
    for (const record of this.records) {
      const { end, runs, plan } = record
      if (end?.type === 'failed') {
        const code = (end.error as { code?: string }).code ?? (end.error as Error).message
        this.seen.add(`${code} ${(end.error as { outcome?: string }).outcome ?? ''}`.trim())
      } else if (end !== undefined) this.seen.add(`${plan.kind} ${end.type}`)
      if (runs.length > 1) this.seen.add('ran twice, being idempotent')
      if (runs.some((run) => run.taken > 0)) this.seen.add('handler read a stream')
      if (runs.some((run) => run.abortCode === 'RPC_DEADLINE_EXCEEDED'))
        this.seen.add('handler aborted by its deadline')
      if (runs.some((run) => run.abortCode === 'RPC_CANCELLED'))
        this.seen.add('handler aborted by a cancellation')
    }
    if (this.#network.links.some(({ server }) => server.pauses > 0)) this.seen.add('server stopped reading')
    if (this.#network.links.some(({ client }) => client.pauses > 0)) this.seen.add('client stopped reading')
  }

  /** Runs the simulation until the condition holds. */
  async #until(what: string, maxMs: number, done: () => boolean): Promise<void> {
    const endMs = this.time.nowMs + maxMs
    await this.time.run(settle, EVENTS_MAX, () => done() || this.time.nowMs > endMs)
    if (!done()) throw new Error(`${what}: not within ${maxMs} ms`)
  }

  async #within<Result>(what: string, maxMs: number, promise: Promise<Result>): Promise<Result> {
    let over = false
    const note = (): void => {
      over = true
    }
    promise.then(note, note)
    await this.#until(what, maxMs, () => over)
    return promise
  }

  async #idle(ms: number): Promise<void> {
    const endMs = this.time.nowMs + ms
    let over = false
    this.time.after(ms, () => {
      over = true
    })
    await this.#until(`${ms} ms pass`, endMs, () => over)
  }

  /** Printed only on failure. */
  #log(what: () => string): void {
    this.#story.push([this.time.nowMs, what])
  }
}

const HONEST_ENDS = [
  'HOST_CONNECTION_CLOSED',
  'HOST_CONNECTION_LOST',
  'HOST_HANDSHAKE_TIMEOUT',
  'HOST_FRAME_STALLED',
  'HOST_SLOW_READER',
  'RPC_CONNECTION_LOST',
]

/** Timers of virtual time, and how many of them are set. */
class CountedTimers implements Timers {
  active = 0
  readonly #time: VirtualTime

  constructor(time: VirtualTime) {
    this.#time = time
  }

  after(delayMs: number, action: () => void): Timer {
    this.active++
    let set = true
    const over = (): void => {
      if (set) this.active--
      set = false
    }
    const timer = this.#time.after(delayMs, () => {
      over()
      action()
    })
    return {
      cancel: () => {
        over()
        timer.cancel()
      },
    }
  }
}

function address(server: number): { readonly host: string; readonly port: number } {
  return { host: 'sim', port: 7000 + server }
}
