import type { NodeId, RequestId, WriteId } from '../../src/protocols/consensus/index.ts'

/** A message, as far as it is shown. */
export interface Shown {
  readonly type: string
}

/** A protocol core with the behaviour of its host. */
export interface Driver<M, W> {
  tick(): void
  receive(from: NodeId, message: M): void
  written(id: WriteId): void
  /** Work that took a while is done. */
  vote?(work: string): void
  /** The counts that are stored together with this write. */
  countsWith?(write: W): readonly number[]
}

/** Starts a process from its disk, and describes its writes and messages. */
export interface Role<M extends Shown, W extends { readonly id: WriteId }> {
  run(process: Process<M, W>): Driver<M, W>
  /** It is on disk, whatever happens from now on. */
  stored(node: NodeId, write: W): void
  shown(write: W): readonly string[]
}

/** The environment of a process. */
export interface Environment<M> {
  readonly nowMs: number
  send(from: NodeId, to: NodeId, message: M): void
  /** A write or some work is done later, unless that start of the process has ended by then. */
  begin(node: NodeId, start: number, what: string): void
  answer(request: RequestId, end: unknown): void
  trace(node: NodeId, event: string): void
}

/** A pending write. */
interface Pending<M, W> {
  readonly write: W
  readonly counts: readonly number[]
  /** Messages that wait for it. */
  readonly held: { readonly to: NodeId; readonly message: M }[]
}

/** A node as a process with a disk. It can end at any of its outputs, and start again. */
export class Process<M extends Shown, W extends { readonly id: WriteId }> {
  readonly id: NodeId
  readonly #role: Role<M, W>
  readonly #around: Environment<M>
  /** Undefined while it is down. */
  driver: Driver<M, W> | undefined
  /** Counts its starts. */
  incarnation = 0
  /** On disk, in order. */
  writes: readonly W[] = []
  counts: readonly number[]
  #pending: Pending<M, W>[] = []
  #outputsLeft = Number.POSITIVE_INFINITY
  #stepsLeft = Number.POSITIVE_INFINITY
  #kept = 0

  constructor(id: NodeId, role: Role<M, W>, counts: readonly number[], around: Environment<M>) {
    this.id = id
    this.#role = role
    this.counts = counts
    this.#around = around
  }

  get nowMs(): number {
    return this.#around.nowMs
  }

  start(): void {
    this.incarnation++
    this.driver = this.#role.run(this)
  }

  /** The first `kept` pending writes survive. */
  crash(kept: number): void {
    for (const pending of this.#pending.splice(0).slice(0, kept)) this.#store(pending)
    this.driver = undefined
    this.#outputsLeft = Number.POSITIVE_INFINITY
    this.#stepsLeft = Number.POSITIVE_INFINITY
  }

  /** Starts next time as if it were for the first time. */
  loseDisk(): void {
    this.writes = []
  }

  /** Crashes after `outputs` more outputs; `kept` pending writes survive. */
  crashBeforeOutput(outputs: number, kept: number): void {
    this.#outputsLeft = outputs
    this.#kept = kept
  }

  /** Crashes after `steps` more steps, before any other input. */
  crashAfterStep(steps: number, kept: number): void {
    this.#stepsLeft = steps
    this.#kept = kept
  }

  /** It has taken an input. */
  stepped(): void {
    if (this.driver && this.#stepsLeft-- === 0) this.#end('ends between two steps')
  }

  /** Makes the oldest pending write durable. */
  completeWrite(): void {
    const pending = this.#pending.shift()!
    this.#store(pending)
    for (const { to, message } of pending.held) this.send(to, message)
    this.driver?.written(pending.write.id)
  }

  persist(write: W): void {
    if (!this.reaches(`writes ${this.#role.shown(write)}`)) return
    this.#pending.push({ write, counts: this.driver?.countsWith?.(write) ?? this.counts, held: [] })
    this.#around.begin(this.id, this.incarnation, 'disk')
  }

  send(to: NodeId, message: M): void {
    if (this.reaches(`sends ${message.type} to ${to}`)) this.#around.send(this.id, to, message)
  }

  sendAfter(id: WriteId, to: NodeId, message: M): void {
    const pending = this.#pending.find(({ write }) => write.id === id)
    if (pending === undefined) this.send(to, message)
    else if (this.reaches(`lets ${message.type} to ${to} wait for the disk`))
      pending.held.push({ to, message })
  }

  work(what: string): void {
    this.#around.begin(this.id, this.incarnation, what)
  }

  answer(request: RequestId, end: unknown): void {
    if (this.reaches('answers')) this.#around.answer(request, end)
  }

  /** Called before each visible output; false if the process has crashed first. */
  reaches(output = 'tells its host'): boolean {
    if (this.#outputsLeft-- === 0) this.#end(`ends before it ${output}`)
    return this.driver !== undefined
  }

  trace(event: string): void {
    if (this.driver) this.#around.trace(this.id, event)
  }

  #end(how: string): void {
    this.trace(`${how}${this.#pending.length > 0 ? ', still writing' : ''}`)
    this.crash(this.#kept)
  }

  #store({ write, counts }: Pending<M, W>): void {
    this.writes = [...this.writes, write]
    this.counts = counts
    for (const record of this.#role.shown(write)) this.#around.trace(this.id, `has on disk: ${record}`)
    this.#role.stored(this.id, write)
  }
}
