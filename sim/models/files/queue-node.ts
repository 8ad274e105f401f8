import type { Host, ModelNode, Run } from '../../simulator/index.ts'
import type { FilesDisk } from './files-disk.ts'
import type { Envelope, FilesTypes } from './files-types.ts'

const REDELIVERY_MS = 150
/** Maximum redeliveries per tick. */
const REDELIVERED_MAX = 8
/** One id in this many is reused for another message, after the first was handled. */
const REUSED_EVERY = 16

/** A minimal at-least-once broker: a confirmed message is redelivered until it is acknowledged. */
export class QueueNode implements ModelNode<FilesTypes> {
  readonly #host: Host<FilesTypes>
  readonly #run: Run<FilesTypes>
  /** Last delivery time of each message, earliest first. */
  readonly #queue = new Map<number, number>()
  readonly #published = new Set<number>()
  #writes = 0

  constructor(host: Host<FilesTypes>, disk: FilesDisk, run: Run<FilesTypes>) {
    this.#host = host
    this.#run = run
    for (const id of disk.queue) this.#queue.set(id, 0)
  }

  tick(): void {
    let left = REDELIVERED_MAX
    for (const [id, deliveredMs] of this.#queue) {
      if (left-- === 0 || this.#host.monotonicMs - deliveredMs < REDELIVERY_MS) return
      this.#deliver(id)
    }
  }

  receive(from: number, { type, id }: Envelope): void {
    if (type === 'publish') {
      if (this.#published.has(id)) this.#run.saw('published again')
      this.#published.add(id)
      this.#host.persist(++this.#writes, { type: 'keep', id })
      this.#host.sendAfter(this.#writes, from, { type: 'confirm', id })
      this.#deliver(id)
    } else if (this.#queue.delete(id)) {
      this.#host.persist(++this.#writes, { type: 'drop', id })
      if (id % REUSED_EVERY === 0) this.#host.send(from, { type: 'reuse', id })
    }
  }

  written(): void {}

  request(request: number): void {
    this.#host.answer(request, 'not-executed')
  }

  /** Delivers an id always to the same machine, whose inbox deduplicates it. */
  #deliver(id: number): void {
    this.#queue.delete(id)
    this.#queue.set(id, this.#host.monotonicMs)
    this.#host.send(1 + (id % (this.#run.nodes - 1)), { type: 'deliver', id })
  }
}
